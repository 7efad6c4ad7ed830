package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHandoutNeverOverwritesAStudentsWork(t *testing.T) {
	t.Chdir("../../../..")
	dir := t.TempDir()
	require.NoError(t, writeHandout(dir))
	work := filepath.Join(dir, "raft.go")
	require.NoError(t, os.WriteFile(work, []byte("my work"), 0o644))

	err := writeHandout(dir)

	assert.ErrorContains(t, err, "is not empty")
	kept, err := os.ReadFile(work)
	require.NoError(t, err)
	assert.Equal(t, "my work", string(kept))
}
