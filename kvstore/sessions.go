package kvstore

import (
	"slices"

	"dbdb/raft"
)

// When a leader dies, a client that waits for its answer does not know whether its request was
// carried out. It has to send it again, and "Raft can execute a command multiple times". In §8,
// "the solution is for clients to assign unique serial numbers to every command. Then, the state
// machine tracks the latest serial number processed for each client, along with the associated
// response. If it receives a command whose serial number has already been executed, it responds
// immediately without re-executing the request."
//
// Here the paper's clients are the nodes: a node repeats the requests that it has accepted. Many
// are under way at a time, so its session has slots. A slot has one request at a time, with serial
// numbers of its own, and needs to remember only the last one.
//
// All replicas must forget the same sessions at the same moment (thesis §6.3). Clocks cannot
// decide that. The log can: the sessions that were used last stay.
const (
	// MaxSessions is enough for the nodes of a cluster, with the sessions that they had before
	// they restarted.
	MaxSessions = 64
	// MaxSlots is how many requests of one session may be under way.
	MaxSlots = 1024
)

// sessions is in the order of their last use, the latest at the end.
type sessions []session

type session struct {
	id    raft.Index // of the entry that opened it
	slots []slot     // up to the highest one that was used
}

// slot is the last request of a slot. If seq is 0, there was none.
type slot struct {
	seq    uint64
	result Result
}

func (all *sessions) open(i raft.Index) {
	if len(*all) == MaxSessions {
		*all = slices.Delete(*all, 0, 1)
	}
	*all = append(*all, session{id: i})
}

// use returns a slot of a session that is now the last used one, or nil if it is unknown.
func (all sessions) use(id raft.Index, number int) *slot {
	k := slices.IndexFunc(all, func(s session) bool { return s.id == id })
	if k < 0 {
		return nil
	}
	used := all[k]
	if missing := number + 1 - len(used.slots); missing > 0 {
		used.slots = append(used.slots, make([]slot, missing)...)
	}
	copy(all[k:], all[k+1:])
	all[len(all)-1] = used
	return &used.slots[number]
}

// executeOnce carries out a request unless it was carried out before. A failed condition is a
// result, too: it might hold when the request comes again, and the client may know by then that
// nothing was done.
func (s *Store) executeOnce(i raft.Index, cmd []byte, c Command) Result {
	last := s.sessions.use(c.Session, c.Slot)
	switch {
	case last == nil:
		return Result{Outcome: UnknownSession}
	case c.Seq == last.seq:
		return last.result
	case c.Seq < last.seq:
		return Result{Outcome: Superseded}
	}
	last.seq, last.result = c.Seq, s.executeKeyed(i, cmd, c)
	return last.result
}

// copy returns sessions that later commands do not change.
func (all sessions) copy() sessions {
	all = slices.Clone(all)
	for k := range all {
		all[k].slots = slices.Clone(all[k].slots)
	}
	return all
}
