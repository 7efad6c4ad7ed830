package commands

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRedirectedBackupOrDiffStaysReadableForItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		backup := testkit.TempFile(t, "all.jsonl", n.ok("export"))
		for _, args := range [][]string{{"export"}, {"diff", backup}} {
			file, err := os.Create(filepath.Join(t.TempDir(), "output"))
			require.NoError(t, err)
			defer file.Close()
			require.NoError(t, file.Chmod(0o640))

			code := n.exec(t.Context(), nil, file, io.Discard, args...)

			require.Zero(t, code)
			info, err := file.Stat()
			require.NoError(t, err)
			assert.Equal(t, os.FileMode(0o640), info.Mode(), args[0])
		}
	})
}
