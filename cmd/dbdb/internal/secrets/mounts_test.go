package secrets_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Mounting needs root, so the test writes a mount table in Linux's format instead. Linux appends "//deleted"
// to the source of a mount whose file was replaced. The node reaches its token file through a symbolic link.
func TestNodeWarnsOnceIfTheHostReplacesAMountedFile(t *testing.T) {
	const file, directory = "my tokens", "."
	for _, tc := range []struct {
		name, mountPoint string
		before, after    string // the mount's source
		warnings         int
	}{
		{
			name: "replaced", mountPoint: file,
			before: "/etc/tokens", after: "/etc/tokens//deleted", warnings: 1,
		},
		{
			name: "replaced before the start", mountPoint: file,
			before: "/etc/tokens//deleted", after: "/etc/tokens//deleted", warnings: 1,
		},
		{
			name: "kept as a backup", mountPoint: file,
			before: "/etc/tokens", after: "/etc/tokens~", warnings: 1,
		},
		{
			name: "edited in place", mountPoint: file,
			before: "/etc/tokens", after: "/etc/tokens", warnings: 0,
		},
		{
			name: "another file is replaced", mountPoint: "other",
			before: "/etc/other", after: "/etc/other//deleted", warnings: 0,
		},
		{
			name: "its directory is mounted", mountPoint: directory,
			before: "/etc/dbdb", after: "/etc/renamed", warnings: 0,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tokenFile := testkit.TempFile(t, file, "secret\n")
				dir, err := filepath.EvalSymlinks(filepath.Dir(tokenFile))
				require.NoError(t, err)
				link, table := filepath.Join(dir, "link"), filepath.Join(dir, "mountinfo")
				require.NoError(t, os.Symlink(file, link))
				mount := func(source string) {
					mountPoint := strings.ReplaceAll(filepath.Join(dir, tc.mountPoint), " ", `\040`)
					line := fmt.Sprintf("61 25 8:1 %s %s rw - ext4 /dev/sda1 rw\n", source, mountPoint)
					testkit.WriteFile(t, table, "25 1 0:40 / / rw - overlay overlay rw\n"+line)
				}

				mount(tc.before)
				var log testkit.Buffer
				dbdbtest.NewVirtual(t, 1, func(cfg *server.Config) {
					cfg.SecretPaths = map[string]string{"--token-file": link}
					cfg.MountTable = table
					cfg.Logger = log.Logger()
				})
				synctest.Wait()

				mount(tc.after)
				time.Sleep(3 * time.Second) // The node polls every second, so it has time to repeat a warning.

				assert.Equal(t, tc.warnings, strings.Count(log.String(), `WARN msg="--token-file was replaced`))
			})
		})
	}
}
