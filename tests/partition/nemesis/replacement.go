package nemesis

// This file finds out when a node that rejoins is a voter again. From the commit of its promotion on, a majority may
// need its vote, even before the node knows of that promotion.

import (
	"sync"

	"dbdb/raft"
)

// entryID identifies a log entry on all nodes, by the Log Matching Property.
type entryID struct {
	index raft.Index
	term  raft.Term
}

// replacement follows the rules of all nodes, from a member's removal until its promotion is committed.
type replacement struct {
	mu        sync.Mutex
	isOngoing bool
	node      int
	// promotion is the entry that last made the node a voter. Its index is 0 until the leader has appended it.
	promotion entryID
	// configurations has the entry of each node's latest configuration, if the node has got it since begin.
	configurations map[int]entryID
}

func (r *replacement) begin(node int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isOngoing, r.node = true, node
	r.promotion = entryID{}
	r.configurations = map[int]entryID{}
}

func (r *replacement) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isOngoing = false
}

// mayLackVote reports whether a node is being replaced, so that no majority can count on it.
func (r *replacement) mayLackVote(node int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isOngoing && r.node == node
}

// forgetLog is for a node that has crashed, and may have lost entries. At its restart, it reports those that it has kept.
func (r *replacement) forgetLog(node int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.configurations, node)
}

// see ends the replacement if a leader commits the promotion. That may be a later leader than the one that appended it.
func (r *replacement) see(node int, e raft.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isOngoing {
		return
	}
	switch e.Rule {
	case raft.RuleCaughtUp:
		r.promotion = entryID{term: e.Term}
	case raft.RuleConfigAppend:
		r.configurations[node] = entryID{e.Index, e.Of}
		if r.promotion == (entryID{term: e.Term}) && e.State == raft.Leader {
			r.promotion.index = e.Index
		}
	case raft.RuleConfigRollback:
		delete(r.configurations, node)
	case raft.RuleCommit:
		latest, isKnown := r.configurations[node]
		r.isOngoing = !(isKnown && latest == r.promotion && e.Index >= latest.index)
	}
}
