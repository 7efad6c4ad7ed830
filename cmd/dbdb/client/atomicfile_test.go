package client

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests replacing a file on a network share, which may deny chmod, chown, or reading during a write.

// An rclone mount cannot read a file that is open for writing.
func TestNewFileIsClosedBeforeItIsChecked(t *testing.T) {
	path := testkit.TempFile(t, "all", "old")
	var newFile io.Writer
	write := func(w io.Writer) error {
		newFile = w
		_, err := io.WriteString(w, "new")
		return err
	}
	errRejected := errors.New("rejected")
	check := func(newPath string) error {
		_, err := io.WriteString(newFile, "more")
		assert.ErrorIs(t, err, os.ErrClosed)
		assert.Equal(t, "new", readFile(t, newPath))
		return errRejected
	}

	err := replaceFile(path, io.Discard, write, check)

	assert.ErrorIs(t, err, errRejected)
	assert.Equal(t, "old", readFile(t, path))
}

// An rclone mount deletes the old file before it moves the new one.
func TestNewFileSurvivesAFailedRename(t *testing.T) {
	path := testkit.TempFile(t, "all", "old")
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return err
	}
	var newFile string
	blockRename := func(newPath string) error {
		newFile = newPath
		require.NoError(t, os.Remove(path))
		return os.Mkdir(path, 0o700)
	}

	err := replaceFile(path, io.Discard, write, blockRename)

	assert.ErrorContains(t, err, "The new backup was written to "+newFile)
	assert.Equal(t, "new", readFile(t, newFile))
}

// oldAndNewFile creates the two files of a rename.
func oldAndNewFile(t *testing.T) (path, newPath string, old fs.FileInfo) {
	path = testkit.TempFile(t, "all", "old")
	newPath = path + ".1"
	testkit.WriteFile(t, newPath, "new")
	old, err := os.Stat(path)
	require.NoError(t, err)
	return path, newPath, old
}

// A sticky folder refuses with EPERM, and a file that Docker mounts by itself refuses with EBUSY.
func TestRefusedRenameLeavesOnlyTheOldFile(t *testing.T) {
	for _, refusal := range []syscall.Errno{syscall.EPERM, syscall.EACCES, syscall.EBUSY} {
		path, newPath, old := oldAndNewFile(t)

		err := handleFailedRename(&os.LinkError{Err: refusal}, newPath, path, old)

		assert.ErrorIs(t, err, refusal)
		assert.ErrorContains(t, err, "No new backup was made, and "+path+" is unchanged")
		assert.NoFileExists(t, newPath)
		assert.Equal(t, "old", readFile(t, path))
	}
}

func TestNewFileSurvivesARefusedRenameIfTheOldFileIsGone(t *testing.T) {
	path, newPath, old := oldAndNewFile(t)
	require.NoError(t, os.Remove(path))

	err := handleFailedRename(&os.LinkError{Err: syscall.EPERM}, newPath, path, old)

	assert.ErrorContains(t, err, newPath+": keep it")
	assert.FileExists(t, newPath)
}

// The cache of a mount may still list an old file that the cloud has deleted.
func TestNewFileSurvivesAnIOErrorAlthoughTheOldFileIsListed(t *testing.T) {
	path, newPath, old := oldAndNewFile(t)

	err := handleFailedRename(&os.LinkError{Err: syscall.EIO}, newPath, path, old)

	assert.ErrorContains(t, err, newPath+": keep it")
	assert.FileExists(t, newPath)
}

func TestFirstBackupSurvivesARefusedRename(t *testing.T) {
	newPath := testkit.TempFile(t, "all.1", "new")

	err := handleFailedRename(syscall.EPERM, newPath, "all", nil)

	assert.EqualError(t, err, "operation not permitted. The new backup was written to "+newPath)
	assert.FileExists(t, newPath)
}

type fileWithoutChmod struct{ *os.File }

func (fileWithoutChmod) Chmod(fs.FileMode) error { return fs.ErrPermission }

type fileWithoutChown struct{ *os.File }

func (fileWithoutChown) Chown(int, int) error { return fs.ErrPermission }

func createWithMode(t *testing.T, mode fs.FileMode) (*os.File, fs.FileInfo) {
	f, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	t.Cleanup(func() { f.Close() })
	require.NoError(t, f.Chmod(mode))
	info, err := f.Stat()
	require.NoError(t, err)
	return f, info
}

func TestDeniedChmodFailsOnlyIfTheNewFileIsMoreReadable(t *testing.T) {
	oldFile, old := createWithMode(t, 0o640)
	for mode, want := range map[fs.FileMode]error{0o600: nil, 0o640: nil, 0o644: fs.ErrPermission} {
		f, _ := createWithMode(t, mode)

		err := copyPermissions(fileWithoutChmod{f}, oldFile.Name(), old, io.Discard)

		assert.ErrorIs(t, err, want, "a new file with mode %v", mode)
	}
}

func TestAnotherGroupGainsNoAccess(t *testing.T) {
	for oldMode, want := range map[fs.FileMode]fs.FileMode{0o640: 0o600, 0o664: 0o644, 0o604: 0o600} {
		oldFile, old := createWithMode(t, oldMode)
		// The old file belongs to another group, and the new file cannot be given to that group.
		old.Sys().(*syscall.Stat_t).Gid++
		f, _ := createWithMode(t, 0o600)

		require.NoError(t, copyPermissions(fileWithoutChown{f}, oldFile.Name(), old, io.Discard))

		info, err := f.Stat()
		require.NoError(t, err)
		assert.Equal(t, want, info.Mode(), "an old file with mode %v", oldMode)
	}
}
