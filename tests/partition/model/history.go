package model

// This file collects the reads and writes of concurrent clients, for [History.Check] to judge after the run.

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A History is all that the clients have written and read. The zero value is an empty history. Many goroutines may add
// to it at once.
type History struct {
	// IsComplete is set once no more writes will begin. Clients wait for it before their final checks.
	IsComplete atomic.Bool
	// AppliedTwice is set once a client or Check has seen one write at two log indexes, or with two results.
	AppliedTwice atomic.Bool

	mu     sync.Mutex // protects the fields below
	rounds []Round
	writes []*Write
	// A view is a series of reads that build on each other: all batches of one watch, or any other read alone. No view
	// is empty.
	views [][]*Read
}

// AddWrite records a write that has returned, whatever its outcome. It keeps a copy in which the values are
// abbreviated, so that they compare equal to the values in reads.
func (h *History) AddWrite(w Write) {
	w.Actions = slices.Clone(w.Actions)
	for k := range w.Actions {
		w.Actions[k].Value = Abbreviate(w.Actions[k].Value)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes = append(h.writes, &w)
}

// AddView records a view: one read, or all batches of a watch in the order of their arrival. The caller must have
// abbreviated their values with [Abbreviate]. A watch without batches is ignored.
func (h *History) AddView(batches ...*Read) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(batches) > 0 {
		h.views = append(h.views, batches)
	}
}

// AddRound records a round that has ended.
func (h *History) AddRound(round Round) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rounds = append(h.rounds, round)
}

// WritesSoFar returns the writes in the order in which they were recorded. Clients only ever append to that list, so
// the caller may read it while they go on. The caller must not change it.
func (h *History) WritesSoFar() []*Write {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writes
}
