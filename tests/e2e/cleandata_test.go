package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node that outlived its directory would acknowledge writes into deleted files.
func TestCleanDataStopsTheNodesFirst(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	for _, command := range []string{"./bin/dbdb", "dbdb"} {
		s := newSingleNode(t)
		require.NoError(t, os.Symlink(filepath.Join(root, "cmd"), filepath.Join(s.dir, "cmd")))
		s.via = []string{"bash", "-c", `exec -a "$0" "$@"`, command}
		s.flags("--bootstrap", "--data-dir", "data/node1", "--stop-delay", "1s")
		startAll([]*server{s})

		shell(t, "make", "-C", s.dir, "-f", filepath.Join(root, "Makefile"), "clean-data")
		require.False(t, accepts(s.address()), "%s still listens", command)
		assert.NoError(t, s.cmd.Wait())
		assert.NoDirExists(t, filepath.Join(s.dir, "data"))
	}
}
