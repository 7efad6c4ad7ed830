package explore

import "dbdb/raft"

// A follower's read is no message in flight, but a part of the history. Its request may thus arrive
// in every later state, which covers all delays and duplicates. The leader's answer changes nothing
// in the model, because it causes at most a heartbeat, and a heartbeat may happen at any moment.

// read is a follower's request for a read index. The zero value means that none was sent.
type read struct {
	from, to  raft.NodeID
	committed raft.Index // what was committed when the request was sent
}

// readReplies returns the reply that a server would give each follower without a round.
func readReplies(core *raft.Raft) (replies [maxServers]raft.ReadIndexReply) {
	if core.State() != raft.Leader {
		return replies
	}
	core = core.Clone()
	for place, id := range ids {
		replies[place].Index, replies[place].Success = core.ReadIndexAtOnce(id)
	}
	return replies
}

// tryRead adds the transitions of the one read that a path may have.
func (x *explorer) tryRead(c cluster) {
	h := x.histories.all[c.history]
	if h.read.from != "" {
		x.tryAnswer(c, h.read)
		return
	}
	for place := range x.level.servers() {
		x.tryAsk(c, place, *h)
	}
}

// tryAsk adds the transition in which a follower sends its request, if it knows whom to ask.
func (x *explorer) tryAsk(c cluster, place int, h history) {
	s := x.servers.all[c.servers[place]]
	to := s.core.LeaderForReads()
	if s.State == raft.Leader || to == "" {
		return
	}
	h.read = read{from: s.ID, to: to, committed: raft.Index(len(h.committed))}
	// A read index is the leader's commitIndex, which only a crash can lower. Leaving out the reads
	// that therefore cannot become stale saves most of the states.
	isCovered := x.servers.all[c.servers[placeOf(to)]].CommitIndex >= h.read.committed
	if isCovered && int(c.crashes) == x.level.Crashes {
		return
	}
	c.history = x.histories.number(&h, h.encode)
	x.transitions = append(x.transitions, transition{event: event{kind: ask, place: uint8(place)}, cluster: c})
}

// tryAnswer checks Linearizable Reads: a read index covers every entry that was committed before
// the request was sent. It adds a transition only for an answer that breaks this property.
func (x *explorer) tryAnswer(c cluster, r read) {
	from, to := placeOf(r.from), placeOf(r.to)
	reply := x.servers.all[c.servers[to]].readReplies[from]
	if !reply.Success || reply.Index >= r.committed {
		return
	}
	stale := violation("Linearizable Reads", "%s gives %s the read index %d; %d was committed before the request", r.to, r.from, reply.Index, r.committed)
	x.transitions = append(x.transitions, transition{event{answer, uint8(to), uint32(from)}, c, stale})
}
