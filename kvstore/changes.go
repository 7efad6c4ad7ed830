package kvstore

import (
	"slices"
	"sort"

	"dbdb/raft"
)

// This file keeps the history: the latest changes to the store, in log order. Watches read it. Read
// this file after store.go.
//
// Store.execute appends each command's changes. A reader remembers the last index that it has seen,
// and calls SharedChanges for the changes after that index. Because readers pull the changes, Apply
// never waits for a slow reader. The history is bounded, and a reader that falls too far behind is
// told that it has missed changes.
//
// Each server builds its own history as it applies commands. The history is not part of snapshots.

// Change describes what a command did to one key. If Deleted is set, it has no value and no TTL.
type Change struct {
	Entry
	Deleted bool
}

const (
	// The history drops its oldest block when it exceeds either of these limits.
	maxHistoryCommands = 1 << 16
	maxHistoryBytes    = 16 << 20
	// A block is full once it has reached either of these limits. A reader gets one block at a time,
	// so a slow reader keeps only that block in memory.
	blockChanges = 1 << 10
	blockBytes   = 256 << 10
	// changeBytes is the memory of a Change, excluding its key and its value.
	changeBytes = 56
)

// history holds the latest changes in log order. Store.mu guards it. All readers share the same
// changes. Their keys and values point into the commands, which the Raft log usually keeps in
// memory too.
type history struct {
	blocks []block // oldest first
	// after is the log index at which the history starts: it has every change with a higher index.
	after raft.Index
	// commands counts the commands in blocks.
	commands int
	// bytes is a running total of the sizes of all commands and changes, including dropped ones. The
	// history's current size is bytes minus the first block's startBytes.
	bytes int64
	// changed is the channel on which readers wait, or nil if no reader has requested it. The next
	// change closes it.
	changed chan struct{}
}

// block holds the changes of consecutive commands. A change is never modified once it is in a block,
// so readers can use it without the lock.
type block struct {
	changes    []Change
	commands   int
	startBytes int64 // the value of history.bytes before the block's first command
}

func (b *block) lastIndex() raft.Index { return b.changes[len(b.changes)-1].Index }

// countCommand adds a command's size to h.bytes. Even a command that changes nothing counts, because
// commands that arrive in one message share a buffer. If the history refers to any of them, the
// whole buffer stays in memory.
func (h *history) countCommand(cmd []byte) { h.bytes += int64(len(cmd)) }

// add appends the changes of the command that is being applied, and wakes the waiting readers. The
// command must already have been passed to countCommand.
func (h *history) add(cmd []byte, changes []Change) {
	bytesBefore := h.bytes - int64(len(cmd))
	b := h.blockWithRoom(bytesBefore)
	b.changes = append(b.changes, changes...)
	b.commands++
	h.commands++
	h.bytes += int64(len(changes)) * changeBytes
	// If an operation computes a value, the value is not in the command, and needs its own memory.
	var valueBytes int64
	for k := range changes {
		valueBytes += int64(len(changes[k].Value))
	}
	h.bytes += max(valueBytes-int64(len(cmd)), 0)
	h.trim()
	h.wakeReaders()
}

// blockWithRoom returns the newest block, or appends a new block if the newest is full. bytesBefore
// is the value of h.bytes before the current command.
func (h *history) blockWithRoom(bytesBefore int64) *block {
	capacity := 0
	if n := len(h.blocks); n > 0 {
		last := &h.blocks[n-1]
		if len(last.changes) < blockChanges && bytesBefore-last.startBytes < blockBytes {
			return last
		}
		// Consecutive blocks tend to hold a similar number of changes.
		capacity = min(len(last.changes), blockChanges)
	}
	h.blocks = append(h.blocks, block{changes: make([]Change, 0, capacity), startBytes: bytesBefore})
	return &h.blocks[len(h.blocks)-1]
}

// trim drops the oldest blocks until the history is within its limits. The newest block stays.
func (h *history) trim() {
	for h.commands > maxHistoryCommands || len(h.blocks) > 1 && h.bytes-h.blocks[0].startBytes > maxHistoryBytes {
		oldest := &h.blocks[0]
		h.after = oldest.lastIndex()
		h.commands -= oldest.commands
		h.blocks = slices.Delete(h.blocks, 0, 1)
	}
}

func (h *history) wakeReaders() {
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}

// restart empties the history when a snapshot replaces the state. The argument after is the index of
// the snapshot's last command. SharedChanges tells readers that are behind that index that they have
// missed changes.
func (h *history) restart(after raft.Index) {
	h.wakeReaders()
	*h = history{after: after}
}

// SharedChanges lists the oldest changes whose log index is greater than the argument after. The
// list is in log order, and has either all or none of a command's changes. All callers share the
// list, so no caller may modify it.
//
//   - at is the index up to which the list covers the log. It is the argument for the next call.
//   - next is nil if more changes are available already. Otherwise it is a channel that the next
//     change closes.
//   - complete is false if the history has already dropped some of the requested changes. The list
//     is then empty, and the caller has to read the current state instead.
func (s *Store) SharedChanges(after raft.Index) (list []Change, at raft.Index, next <-chan struct{}, complete bool) {
	s.mu.Lock() // RLock is not enough, because this method may create h.changed.
	defer s.mu.Unlock()
	h := &s.history
	if after < h.after {
		return nil, s.applied, nil, false
	}

	// The list holds the requested changes of only one block: the oldest block that has any.
	k := sort.Search(len(h.blocks), func(k int) bool { return h.blocks[k].lastIndex() > after })
	if k < len(h.blocks) {
		changes := h.blocks[k].changes
		first := sort.Search(len(changes), func(n int) bool { return changes[n].Index > after })
		list = slices.Clip(changes[first:])
	}
	moreBlocks := k < len(h.blocks)-1
	if moreBlocks {
		return list, h.blocks[k].lastIndex(), nil, true
	}

	// No changes follow this list yet, so the caller gets a channel on which to wait for the next
	// change.
	if h.changed == nil {
		h.changed = make(chan struct{})
	}
	return list, s.applied, h.changed, true
}

// Changes is like SharedChanges, but returns a list that the caller may modify.
func (s *Store) Changes(after raft.Index) (list []Change, at raft.Index, next <-chan struct{}, complete bool) {
	list, at, next, complete = s.SharedChanges(after)
	return slices.Clone(list), at, next, complete
}

// Remembers reports whether the history still has every change that follows the given index.
func (s *Store) Remembers(after raft.Index) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return after >= s.history.after
}
