package simdisk

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft/wal"

	"github.com/stretchr/testify/require"
)

// deviceWithFile returns a device with a durable, empty file, to which one unsynced byte has been written.
func deviceWithFile(t *testing.T) (*Device, wal.File) {
	d := NewDevice(rand.New(rand.NewPCG(1, 1)), time.Second)
	fs := d.Mount()
	require.NoError(t, fs.MkdirAll("/dir"))
	file, err := fs.Create("/dir/file")
	require.NoError(t, err)
	require.NoError(t, fs.SyncDir("/dir"))
	_, err = file.WriteAt([]byte("x"), 0)
	require.NoError(t, err)
	return d, file
}

func TestCrashDuringAnFsyncLosesItsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, file := deviceWithFile(t)
		time.AfterFunc(time.Millisecond, func() { d.Crash(LoseUnsynced) })
		require.ErrorIs(t, file.Sync(), ErrDead)
		file, err := d.Mount().Open("/dir/file")
		require.NoError(t, err)
		size, err := file.Size()
		require.NoError(t, err)
		require.Zero(t, size)
	})
}

func TestCrashedProcessCannotChangeTheDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := deviceWithFile(t)
		fs := d.Mount()
		d.Crash(KillProcess)
		require.ErrorIs(t, fs.Remove("/dir/file"), ErrDead)
	})
}

func TestHungDeviceBlocksFsyncUntilItResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, file := deviceWithFile(t)
		begin := time.Now()
		d.Hang(true)
		time.AfterFunc(time.Hour, func() { d.Hang(false) })
		require.NoError(t, file.Sync())
		require.Equal(t, time.Hour, time.Since(begin))
	})
}
