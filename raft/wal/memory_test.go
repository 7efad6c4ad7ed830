package wal_test

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

// A state machine may keep a command forever. If the command shared memory with its frame, it would keep all the
// frame's other commands alive, and they may take many megabytes.
func TestRestoredEntryDoesNotKeepItsFrameInMemory(t *testing.T) {
	twoEntriesInOneFrame := newWorkload(step{term: 1, entries: 2, entrySize: 100})
	disk := diskWithWorkload(t, twoEntriesInOneFrame, largeSegment)
	restored := mustOpen(t, disk, largeSegment).Log().Restored()
	firstCommand := restored.Entries[0].Data
	secondCommand := weak.Make(&restored.Entries[1].Data[0])

	clear(restored.Entries)
	runtime.GC()

	require.Nil(t, secondCommand.Value(), "the second command must be freed while the first is still in use")
	runtime.KeepAlive(firstCommand)
}
