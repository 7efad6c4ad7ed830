package wal_test

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

// A state machine may keep a command for ever, and a frame may have many megabytes of other commands.
func TestRestoredEntryDoesNotKeepItsFrameInMemory(t *testing.T) {
	disk, d := newLog(t, large)
	save(t, d, newHistory().next(1, 0, 2, 100))
	_, r := restart(t, disk, large)
	kept := r.Entries[0].Data
	dropped := weak.Make(&r.Entries[1].Data[0])
	clear(r.Entries)
	runtime.GC()
	require.Nil(t, dropped.Value())
	runtime.KeepAlive(kept)
}
