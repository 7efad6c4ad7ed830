package makefile

import (
	"os"
	"path/filepath"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// cleanFolderWith runs make clean in a new folder that has these files, and returns that folder.
func cleanFolderWith(t *testing.T, files ...string) string {
	cmd := makeWithStub(t, "exit 1", "clean")
	for _, file := range files {
		path := filepath.Join(cmd.Dir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		testkit.WriteFile(t, path, "")
	}
	testkit.Run(t, cmd)
	return cmd.Dir
}

func TestMakeCleanKeepsTheFilesOfAUser(t *testing.T) {
	files := []string{"bin/counter/server1/identity.json", "bin/node1.mini", "bin/before.txt", "data/node1/identity.json"}

	dir := cleanFolderWith(t, files...)

	for _, file := range files {
		assert.FileExists(t, filepath.Join(dir, file))
	}
}

func TestMakeCleanRemovesBuildOutput(t *testing.T) {
	dir := cleanFolderWith(t, "bin/dbdb", "bin/counter/counter", "bin/site/index.html", "bin/partition.test")

	assert.NoDirExists(t, filepath.Join(dir, "bin"))
}
