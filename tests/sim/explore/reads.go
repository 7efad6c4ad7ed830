package explore

import "dbdb/raft"

// This file checks Linearizable Reads: a read index covers every entry that was committed before the
// follower asked for it. The check applies to the read indexes that a leader gives at once, without a round
// of heartbeats. Each path through the states has at most one read.
//
// The follower's request is not a message in flight, but a part of the history. It may thus arrive in every
// later state, which covers all delays and duplicates. The leader's answer changes nothing in the model,
// because it causes at most a heartbeat, and a heartbeat may happen at any moment.

// read is a follower's request for a read index. The zero value means that no request was sent.
type read struct {
	from, to  raft.NodeID
	committed raft.Index // the highest index that any server had committed when the request was sent
}

func (r read) isSent() bool { return r.from != "" }

// tryRead lets each follower send the request or, if the request is already sent, lets it arrive.
func (x *explorer) tryRead(c cluster) {
	h := x.histories.get(c.history)
	if h.read.isSent() {
		x.tryAnswer(c, h.read)
		return
	}
	for index := range x.level.servers() {
		x.tryAsk(c, index, *h)
	}
}

// tryAsk adds the transition in which a follower sends its request, if the follower knows whom to ask.
func (x *explorer) tryAsk(c cluster, index int, h history) {
	follower := x.servers.get(c.servers[index])
	leaderID := follower.core.LeaderForReads()
	if follower.State == raft.Leader || leaderID == "" {
		return
	}
	h.read = read{from: follower.ID, to: leaderID, committed: raft.Index(len(h.committed))}

	// A read index is the leader's commitIndex, which only a crash can lower. If that index is already high
	// enough and no crash is left, the read cannot become stale. Omitting such reads saves most of the states.
	leader := x.servers.get(c.servers[indexOf(leaderID)])
	mayCrash := int(c.crashes) < x.level.Crashes
	if leader.CommitIndex >= h.read.committed && !mayCrash {
		return
	}
	c.history = x.internHistory(&h)
	x.transitions = append(x.transitions, transition{event: event{kind: askRead, at: uint8(index)}, cluster: c})
}

// tryAnswer adds a transition only if the leader's answer would be stale. Any other answer changes nothing.
func (x *explorer) tryAnswer(c cluster, r read) {
	follower, leader := indexOf(r.from), indexOf(r.to)
	reply := x.servers.get(c.servers[leader]).readReplies[follower]
	if !reply.Success || reply.Index >= r.committed {
		return
	}
	stale := violation("Linearizable Reads", "%s gives %s the read index %d; %d was committed before the request",
		r.to, r.from, reply.Index, r.committed)
	answer := event{kind: answerRead, at: uint8(leader), peer: uint8(follower)}
	x.transitions = append(x.transitions, transition{answer, c, stale})
}

// readReplies returns the reply that a server would give to each follower without a round of heartbeats.
func readReplies(core *raft.Raft) (replies [maxServers]raft.ReadIndexReply) {
	if core.State() != raft.Leader {
		return replies
	}
	core = core.Clone() // The questions must not change the server's state.
	for index, id := range ids {
		reply := &replies[index]
		reply.Index, reply.Success = core.ReadIndexAtOnce(id)
	}
	return replies
}
