package kvstore

import (
	"slices"

	"dbdb/raft"
)

// This file ensures that a request is executed only once, even if retries put it into the log
// several times. Read it after store.go.
//
// When a leader crashes, a waiting client cannot know whether its request was committed. The client
// has to retry, so "Raft can execute a command multiple times". In §8, "the solution is for clients
// to assign unique serial numbers to every command. Then, the state machine tracks the latest serial
// number processed for each client, along with the associated response. If it receives a command
// whose serial number has already been executed, it responds immediately without re-executing the
// request."
//
// In dbdb, the nodes play the role of the paper's clients: a node retries the requests that it has
// accepted (see package session). A node has many requests in flight, so its session is divided
// into slots. Each slot carries one request at a time, and numbers its requests from 1 upwards. The
// store therefore needs to remember only the latest request of each slot.
//
// All replicas must evict a session at the same log index (thesis §6.3), so eviction cannot depend
// on a clock. Instead, a new session evicts the least recently used session if the table is full.

const (
	// MaxSessions is how many sessions the store keeps. That is enough for all nodes of a cluster,
	// and for the sessions that they abandoned when they restarted.
	MaxSessions = 64
	// MaxSlots is how many requests one session may have in flight.
	MaxSlots = 1024
)

// sessions is the session table. The least recently used session comes first.
type sessions []session

type session struct {
	id    raft.Index // the index of the log entry that opened the session
	slots []slot     // indexed by Command.Slot, and grown on demand
}

// slot holds the sequence number and the result of the slot's latest request. seq is 0 if the slot
// has never been used.
type slot struct {
	seq    uint64
	result Result
}

// executeOnce executes a request that belongs to a session, unless the request is a retry or has
// been superseded by a later request in the same slot.
//
// It stores every result, including a failed condition. Otherwise a late copy of the request could
// succeed after the client was told that the request had failed.
func (s *Store) executeOnce(i raft.Index, cmd []byte, c Command) Result {
	last := s.sessions.use(c.Session, c.Slot)
	switch {
	case last == nil:
		// The session was evicted, so the store cannot tell whether this request is a retry.
		return Result{Outcome: UnknownSession}
	case c.Seq == last.seq:
		// This request is a retry, and gets the result of the first attempt.
		return last.result
	case c.Seq < last.seq:
		// The slot has moved on to a later request, so nobody waits for this result.
		return Result{Outcome: Superseded}
	}
	result := s.executeKeyed(i, cmd, c)
	last.seq = c.Seq
	last.result = result
	return result
}

// open adds a session whose ID is i. If the table is full, it evicts the least recently used
// session.
func (all *sessions) open(i raft.Index) {
	if len(*all) == MaxSessions {
		*all = slices.Delete(*all, 0, 1)
	}
	*all = append(*all, session{id: i})
}

// use marks the session with this id as the most recently used, and returns one of its slots. It
// returns nil if the session is unknown.
func (all sessions) use(id raft.Index, number int) *slot {
	k := slices.IndexFunc(all, func(s session) bool { return s.id == id })
	if k < 0 {
		return nil
	}
	used := all[k]
	if missing := number + 1 - len(used.slots); missing > 0 {
		used.slots = append(used.slots, make([]slot, missing)...)
	}
	// The session moves to the end of the table.
	copy(all[k:], all[k+1:])
	all[len(all)-1] = used
	return &used.slots[number]
}

// copy returns a deep copy of the table, which later commands do not change.
func (all sessions) copy() sessions {
	all = slices.Clone(all)
	for k := range all {
		all[k].slots = slices.Clone(all[k].slots)
	}
	return all
}
