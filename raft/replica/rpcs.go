package replica

import (
	"slices"

	"dbdb/raft"
)

// This file carries the two RPCs of Figure 2 between the core and the transport. Read it after
// replica.go. Each RPC has three methods here: one handles another server's request, one sends this
// server's request, and one handles the reply. The other RPCs follow the same pattern in
// installsnapshot.go, transfer.go and reads.go.

// RequestVote handles a candidate's request, and calls done when the reply may be sent. If the
// request's term is impossibly high, the request counts as forged (see forged.go). It is then
// dropped, and done is never called.
func (p *Replica) RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	if p.isForged(a.Term) {
		return
	}
	reply := p.raft.HandleRequestVote(a)
	if p.raft.MayRefuseAtOnce(reply) {
		// The reply only tells the candidate that it was removed.
		done(reply)
		return
	}
	p.replyWhenDurable(func() { done(reply) })
}

// AppendEntries handles a leader's request, and calls done when the reply may be sent. It drops a
// request with a forged term, as RequestVote does.
func (p *Replica) AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	if p.isForged(a.Term) {
		return
	}
	reply := p.raft.HandleAppendEntries(a)
	if reply.Term == a.Term {
		p.leaderMessages++
	}
	if p.raft.MayReplyAtOnce(a, reply) {
		// The request is a heartbeat, and everything that the reply promises is already durable.
		done(reply)
		return
	}
	p.replyWhenDurable(func() { done(reply) })
}

// PeerDown passes on the hint that a peer's process has ended (see raft.Raft.PeerDown).
func (p *Replica) PeerDown(peer raft.NodeID) { p.raft.PeerDown(peer) }

// send passes the core's requests to the transport.
func (p *Replica) send(calls []raft.Call) {
	for _, c := range calls {
		switch {
		case c.RequestVote != nil:
			p.sendRequestVote(c.To, *c.RequestVote)
		case c.AppendEntries != nil:
			p.sendAppendEntries(c.To, *c.AppendEntries)
		case c.InstallSnapshot != nil:
			p.readChunk(c.To, *c.InstallSnapshot) // the request leaves once its chunk has been read
		case c.TimeoutNow != nil:
			p.sendTimeoutNow(c.To, *c.TimeoutNow)
		}
	}
}

func (p *Replica) sendRequestVote(to raft.NodeID, a raft.RequestVoteArgs) {
	leaderMessagesAtSend := p.leaderMessages
	p.cfg.Transport.RequestVote(to, a, func(reply raft.RequestVoteReply, err error) {
		heardFromLeader := p.leaderMessages != leaderMessagesAtSend
		p.handleRequestVoteReply(to, a, reply, err, heardFromLeader)
	})
}

// handleRequestVoteReply passes a vote to the core. heardFromLeader is true if this server has
// heard from a leader since it sent the request.
func (p *Replica) handleRequestVoteReply(from raft.NodeID, a raft.RequestVoteArgs, reply raft.RequestVoteReply, err error, heardFromLeader bool) {
	if p.closed {
		return
	}
	if err != nil || p.isForged(reply.Term) {
		reply = raft.RequestVoteReply{} // A failure counts as a refusal, so the core stops awaiting it.
	}
	if a.PreVote && heardFromLeader {
		// This server has heard from a leader since it sent the request, so the pre-vote is
		// outdated and must not count. On a slow link, the reply could arrive during the next short
		// gap in the leader's heartbeats, and start an election that deposes a healthy leader.
		reply.VoteGranted = false
	}
	p.raft.HandleRequestVoteReply(from, a, reply)
}

func (p *Replica) sendAppendEntries(to raft.NodeID, a raft.AppendEntriesArgs) {
	p.cfg.Transport.AppendEntries(to, a, func(reply raft.AppendEntriesReply, err error) {
		p.handleAppendEntriesReply(to, a, reply, err)
	})
}

// handleAppendEntriesReply passes a follower's reply to the core. The core must also learn of a
// failed request, because it limits the number of requests in flight.
func (p *Replica) handleAppendEntriesReply(from raft.NodeID, a raft.AppendEntriesArgs, reply raft.AppendEntriesReply, err error) {
	if p.closed {
		return
	}
	if err != nil || p.isForged(reply.Term) {
		p.raft.HandleAppendEntriesFailed(from, a)
		return
	}
	p.raft.HandleAppendEntriesReply(from, a, reply)
}

// configureTransport tells the transport which servers it may call, whenever that list changes. It
// compares the members rather than the index of the configuration, because a new leader may have
// put a different configuration at the same index.
func (p *Replica) configureTransport() {
	contacts := p.raft.Contacts()
	if slices.Equal(contacts.Members, p.contacts.Members) {
		return
	}
	p.contacts = contacts
	p.cfg.Transport.Configure(contacts)
}
