package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func newHandout(t *testing.T) (dir string) {
	t.Chdir("../../../..")
	dir = filepath.Join(t.TempDir(), "my raft")
	require.NoError(t, writeHandout(dir))
	return dir
}

func runGo(dir string, args ...string) (output string, err error) {
	command := exec.Command("go", args...)
	command.Dir = dir
	command.Env = append(command.Environ(), "GOPROXY=off", "GOWORK=off")
	out, err := command.CombinedOutput()
	return string(out), err
}

func copyFromMini(t *testing.T, dir string, names ...string) {
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(miniFolder, name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o644))
	}
}

func TestFreshHandoutCompilesAndFailsAsUnwritten(t *testing.T) {
	dir := newHandout(t)

	output, err := runGo(dir, "test")

	assert.Error(t, err)
	assert.Contains(t, output, "newRaft is not written yet: see part 1 in README.md")
	assert.Contains(t, output, "To repeat it: go test -run TestPart1Step1ThreeServersElectALeader\n")
	assert.NotContains(t, output, "does not always fail")
	assert.NoFileExists(t, filepath.Join(dir, "format1.go"))
}

func TestHandoutPassesWithMinisFiles(t *testing.T) {
	dir := newHandout(t)
	copyFromMini(t, dir, "raft.go", "disk.go", "snapshot.go", "members.go")

	output, err := runGo(dir, "test", "-seeds", "2")

	assert.NoError(t, err, output)
	assert.Contains(t, output, "Part 4 (snapshots and joining): 6 of 6 steps pass")
	assert.Contains(t, output, "Part 4 (snapshots and joining): 2 of 2 seeds pass")
}

func TestGradeCountsEachPartWhileALaterPartIsUnwritten(t *testing.T) {
	dir := newHandout(t)
	copyFromMini(t, dir, "raft.go", "snapshot.go", "members.go")

	output, err := runGo(dir, "test", "-grade", "-seeds", "3")

	assert.Error(t, err)
	assert.Contains(t, output, "Part 2 (the log): 3 of 3 seeds pass (100%)")
	assert.Contains(t, output, "Part 3 (crashes): 0 of 3 seeds pass (0.0%)")
	assert.Contains(t, output, "Part 4 (snapshots and joining): 0 of 3 seeds pass (0.0%)")
}

func TestHandoutNeverOverwritesAStudentsWork(t *testing.T) {
	dir := newHandout(t)
	work := filepath.Join(dir, "raft.go")
	require.NoError(t, os.WriteFile(work, []byte("my work"), 0o644))

	err := writeHandout(dir)

	assert.ErrorContains(t, err, "is not empty")
	kept, err := os.ReadFile(work)
	require.NoError(t, err)
	assert.Equal(t, "my work", string(kept))
}
