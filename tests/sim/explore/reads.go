package explore

import "dbdb/raft"

// This file checks Linearizable Reads: a read index covers every entry that was committed before the
// follower asked for it.
//
// In the paper, a leader first confirms with a round of heartbeats that it still leads. dbdb's leader skips that
// round if it and the asking follower are a majority, as among three voters. That is safe because a follower asks
// only the leader of its own term, so neither server had voted in a later term, and no later leader existed (see
// raft.Raft.ReadIndexAtOnce). The model checks only this shortcut, with at most one read on each path.
//
// The follower's request is not a message in flight. It is recorded in the state's history, which holds the facts
// about the past that the checks need (properties.go). The request may thus arrive in every later state, which
// covers all delays and duplicates. The leader's answer changes nothing in the model, because it causes at most a
// heartbeat, and a heartbeat may happen at any moment.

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
	for at := range x.level.servers() {
		x.tryAsk(c, at, *h)
	}
}

// tryAsk adds the transition in which the server c.servers[at] sends its request, if that server is not the
// leader and knows whom to ask. c and h are copies, which become the next state.
func (x *explorer) tryAsk(c cluster, at int, h history) {
	follower := x.servers.get(c.servers[at])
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
	ask := event{kind: askRead, at: uint8(at)}
	x.transitions = append(x.transitions, transition{event: ask, cluster: c})
}

// tryAnswer adds a transition only if the leader's answer would be stale. Any other answer changes nothing.
func (x *explorer) tryAnswer(c cluster, r read) {
	followerIndex, leaderIndex := indexOf(r.from), indexOf(r.to)
	leader := x.servers.get(c.servers[leaderIndex])
	reply := leader.readReplies[followerIndex]
	isStale := reply.Success && reply.Index < r.committed
	if !isStale {
		return
	}
	stale := violation("Linearizable Reads", "%s gives %s the read index %d; %d was committed before the request",
		r.to, r.from, reply.Index, r.committed)
	answer := event{kind: answerRead, at: uint8(leaderIndex), peer: uint8(followerIndex)}
	x.transitions = append(x.transitions, transition{event: answer, cluster: c, violation: stale})
}

// readReplies returns the reply that a server would give to each follower without a round of heartbeats. A
// reply has Success set only if the server leads, and can take the shortcut.
func readReplies(core *raft.Raft) (replies [maxServers]raft.ReadIndexReply) {
	if core.State() != raft.Leader {
		return replies
	}
	core = core.Clone() // ReadIndexAtOnce changes the core, which many states share.
	for k, id := range ids {
		reply := &replies[k]
		reply.Index, reply.Success = core.ReadIndexAtOnce(id)
	}
	return replies
}
