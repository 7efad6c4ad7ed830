package kvstore

import (
	"slices"
	"sort"

	"dbdb/raft"
)

// This file has the history: the latest changes to the store, which watches follow. It is not part
// of the replicated state.

// Change is what a command did to a key. If it deleted the key, there is no value.
type Change struct {
	Entry
	Deleted bool
}

const (
	// The history drops its oldest block when it exceeds either of these limits.
	maxHistoryCommands = 1 << 16
	maxHistoryBytes    = 16 << 20
	// A block takes no more commands once it has reached either of these sizes. A reader gets one
	// block at a time, so a slow reader keeps only that block in memory.
	blockChanges = 1 << 10
	blockBytes   = 256 << 10
	// changeBytes is the memory of a Change, apart from its key and its value.
	changeBytes = 56
)

// history holds the latest changes in log order. Each command is decoded once, when it is applied,
// and all readers share the result. Keys and values point into the command, which the Raft log
// usually keeps in memory too.
type history struct {
	blocks []block
	// after is the index after which the history has every change.
	after raft.Index
	// commands counts the commands in blocks.
	commands int
	// bytes is the total size of all commands and changes so far. It includes commands that changed
	// nothing, because such a command can share its memory with others from the same message.
	bytes int64
	// next is closed by the next change. It is nil if no reader waits.
	next chan struct{}
}

// block holds the changes of consecutive commands. Its changes are only ever appended to.
type block struct {
	changes  []Change
	commands int
	begin    int64 // history.bytes before the block's first command
}

func (b *block) lastIndex() raft.Index { return b.changes[len(b.changes)-1].Index }

// add records the changes of the command that was just applied. The caller has already added the
// command's size to h.bytes.
func (h *history) add(cmd []byte, changes []Change) {
	b := h.openBlock(h.bytes - int64(len(cmd)))
	b.changes = append(b.changes, changes...)
	b.commands++
	h.commands++
	h.bytes += int64(len(changes)) * changeBytes
	for h.commands > maxHistoryCommands || h.bytes-h.blocks[0].begin > maxHistoryBytes {
		h.after = h.blocks[0].lastIndex()
		h.commands -= h.blocks[0].commands
		h.blocks = slices.Delete(h.blocks, 0, 1)
	}
	h.wakeReaders()
}

// openBlock returns the block for a command that begins at the given value of h.bytes.
func (h *history) openBlock(begin int64) *block {
	capacity := 0
	if n := len(h.blocks); n > 0 {
		last := &h.blocks[n-1]
		if len(last.changes) < blockChanges && begin-last.begin < blockBytes {
			return last
		}
		capacity = min(len(last.changes), blockChanges) // The next block is often similar.
	}
	h.blocks = append(h.blocks, block{changes: make([]Change, 0, capacity), begin: begin})
	return &h.blocks[len(h.blocks)-1]
}

func (h *history) wakeReaders() {
	if h.next != nil {
		close(h.next)
		h.next = nil
	}
}

// restart forgets all changes, because a snapshot has replaced the state up to the given index.
func (h *history) restart(after raft.Index) {
	h.wakeReaders()
	*h = history{after: after}
}

// SharedChanges returns some of the changes after an index, in log order and without splitting a
// command. The list covers the log up to the index at. All callers share it, so none may modify it.
//
// If there are no further changes yet, next is a channel that the next change closes. Otherwise it
// is nil. complete is false if the store has already dropped a change after the given index.
func (s *Store) SharedChanges(after raft.Index) (list []Change, at raft.Index, next <-chan struct{}, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := &s.history
	if after < h.after {
		return nil, s.applied, nil, false
	}
	k := sort.Search(len(h.blocks), func(k int) bool { return h.blocks[k].lastIndex() > after })
	if k < len(h.blocks) {
		all := h.blocks[k].changes
		first := sort.Search(len(all), func(k int) bool { return all[k].Index > after })
		list = slices.Clip(all[first:])
	}
	if k < len(h.blocks)-1 {
		return list, h.blocks[k].lastIndex(), nil, true
	}
	if h.next == nil {
		h.next = make(chan struct{})
	}
	return list, s.applied, h.next, true
}

// Changes is SharedChanges, but returns a list that the caller may modify.
func (s *Store) Changes(after raft.Index) (list []Change, at raft.Index, next <-chan struct{}, complete bool) {
	list, at, next, complete = s.SharedChanges(after)
	return slices.Clone(list), at, next, complete
}

// Remembers reports whether the store has all changes after an index.
func (s *Store) Remembers(after raft.Index) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return after >= s.history.after
}

// Applied returns the index of the last command that the store has applied.
func (s *Store) Applied() raft.Index {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.applied
}
