package replica

import "dbdb/raft"

// This file tells clients how a leadership transfer ended, and carries the TimeoutNow RPC (thesis
// §3.10).

// transfer holds the clients that wait for the leadership transfer in progress.
type transfer struct {
	clients []func(error)
	term    raft.Term // the term in which the transfer began
}

// finish gives err to all waiting clients, and forgets them.
func (t *transfer) finish(err error) {
	clients := t.clients
	t.clients = nil
	for _, done := range clients {
		done(err)
	}
}

// TransferLeadership makes another server the leader (see raft.TransferLeadership). It calls
// done(nil) when another server has begun a newer term. A transfer can also end without a clear
// result, because the target may still start its election later. The error is then
// raft.ErrOutcomeUnknown.
func (p *Replica) TransferLeadership(to raft.NodeID, done func(error)) {
	if p.closed {
		done(raft.ErrStopped)
		return
	}
	p.noticeLeadership()
	// If an earlier transfer has just ended, give its clients their result now. Otherwise they would
	// get the result of the new transfer.
	p.noticeTransfer()
	if err := p.raft.TransferLeadership(to); err != nil {
		done(err)
		return
	}
	if !p.raft.Transferring() {
		done(nil) // the target is this server, which already leads
		return
	}
	p.transfer.term = p.raft.Term()
	p.transfer.clients = append(p.transfer.clients, done)
}

// noticeTransfer checks whether a leadership transfer has ended. If so, it tells the clients how.
func (p *Replica) noticeTransfer() {
	if len(p.transfer.clients) == 0 || p.raft.Transferring() {
		return
	}
	steppedDown := p.raft.State() != raft.Leader
	switch {
	case steppedDown && p.raft.Term() > p.transfer.term:
		p.transfer.finish(nil)
	case steppedDown || p.raft.MayStillHandOver():
		p.transfer.finish(raft.ErrOutcomeUnknown) // the target may still start its election
	default:
		p.transfer.finish(raft.ErrNoTransfer)
	}
}

// TimeoutNow handles a leader's request to start an election, and calls done when the reply may be
// sent. It drops a request with a forged term, as RequestVote does.
func (p *Replica) TimeoutNow(a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply)) {
	if p.isForged(a.Term) {
		return
	}
	reply := p.raft.HandleTimeoutNow(a)
	p.replyWhenDurable(func() { done(reply) })
}

func (p *Replica) sendTimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs) {
	p.cfg.Transport.TimeoutNow(to, a, func(reply raft.TimeoutNowReply, err error) {
		p.handleTimeoutNowReply(to, a, reply, err)
	})
}

// handleTimeoutNowReply passes the target's reply to the core. A failed request needs no handling,
// because the core repeats the request with the next heartbeat.
func (p *Replica) handleTimeoutNowReply(from raft.NodeID, a raft.TimeoutNowArgs, reply raft.TimeoutNowReply, err error) {
	if p.closed || err != nil || p.isForged(reply.Term) {
		return
	}
	p.raft.HandleTimeoutNowReply(from, a, reply)
}
