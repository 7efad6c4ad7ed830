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
		{"replaced", file, "/etc/tokens", "/etc/tokens//deleted", 1},
		{"replaced before the start", file, "/etc/tokens//deleted", "/etc/tokens//deleted", 1},
		{"kept as a backup", file, "/etc/tokens", "/etc/tokens~", 1},
		{"edited in place", file, "/etc/tokens", "/etc/tokens", 0},
		{"another file is replaced", "other", "/etc/other", "/etc/other//deleted", 0},
		{"its directory is mounted", directory, "/etc/dbdb", "/etc/renamed", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, err := filepath.EvalSymlinks(filepath.Dir(testkit.TempFile(t, "my tokens", "secret\n")))
				require.NoError(t, err)
				link, table := filepath.Join(dir, "link"), filepath.Join(dir, "mountinfo")
				require.NoError(t, os.Symlink("my tokens", link))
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
				time.Sleep(3 * time.Second)
				assert.Equal(t, tc.warnings, strings.Count(log.String(), `WARN msg="--token-file was replaced`))
			})
		})
	}
}
