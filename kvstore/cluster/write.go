package cluster

import (
	"context"
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file takes a client's write to the leader's log. Read it first.
//
// A write that arrives at a follower takes these steps:
//
//  1. On the follower, Write passes the command to session.Client.Write, which numbers it.
//  2. writeSender.send finds the leader with WithLeader.
//  3. Server.forward sends the command to the leader with callPeer.
//  4. On the leader, the request passes through ClientRequest, servePeer and dispatch.
//  5. Server.propose and applyWithinQuota check the command, and pass it to node.Node.Apply.
//
// The result returns along the same path. A write that arrives at the leader skips steps 3 and 4.

// Write replicates a command. It returns the command's result, and the leader to which it last sent
// the command. Write retries after a leader change, for at most Options.WriteDeadline, but the
// command takes effect at most once. The caller must not use cmd afterwards, because Write modifies
// it and the backend may keep a reference to it.
func (s *Server) Write(ctx context.Context, cmd []byte) (result replica.Result, leader raft.NodeID, err error) {
	begin := time.Now()
	defer func() { s.recordWrite(begin, result, err) }()
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()

	// session.Client.Write puts a sequence number into the command, so that the store can recognize
	// a retry. It then calls sender.send, and calls it again while the outcome is unknown.
	sender := writeSender{server: s}
	result, err = s.session.Write(ctx, cmd, sender.send)
	return result, sender.lastLeader, err
}

// writeSender sends the commands of one call of Write to the leader.
type writeSender struct {
	server *Server
	// ctx and cmd pass the arguments of writeSender.send to proposeOrForward.
	ctx context.Context
	cmd []byte
	// lastLeader is the leader that the latest command was sent to.
	lastLeader raft.NodeID
}

// send is a session.Send: it makes one attempt to get a command into the leader's log. The command
// is usually the client's write. But if this node has no session yet, session.Client first sends a
// command that opens a session (§8).
func (w *writeSender) send(ctx context.Context, cmd []byte) (replica.Result, error) {
	w.ctx = ctx
	w.cmd = cmd
	return w.server.WithLeader(ctx, w.proposeOrForward)
}

// proposeOrForward is called by WithLeader once a leader is known.
func (w *writeSender) proposeOrForward(leader raft.Member, isLocal bool) (replica.Result, error) {
	w.lastLeader = leader.ID
	if isLocal {
		return w.server.propose(w.ctx, w.cmd)
	}
	return w.server.forward(w.ctx, leader.ID, w.cmd)
}

// forward sends a command to the leader, and waits for the leader's result. On the leader, the
// request continues in ClientRequest.
func (s *Server) forward(ctx context.Context, leader raft.NodeID, cmd []byte) (replica.Result, error) {
	// The leader may run a release that is too old to understand this command. So the follower checks
	// that all members support the command's format before it forwards the command.
	if err := s.checkMemberVersions(ctx, kvstore.Needs(cmd)); err != nil {
		return replica.Result{}, err
	}
	s.logForward(leader)
	var result replica.Result
	body, err := s.callPeer(ctx, leader, applyCommand, cmd)
	if err == nil {
		result, err = decodeResult(body)
	}
	s.logForwardResult(leader, result, err)
	return result, err
}

// propose runs on the leader. It replicates a command, and waits until the leader has applied it.
// The command comes from proposeOrForward if the client called this node, and from Server.dispatch
// if a follower forwarded it.
func (s *Server) propose(ctx context.Context, cmd []byte) (replica.Result, error) {
	info := s.backend.Info()
	if info.Forming != "" {
		// A new cluster accepts no write until a majority of its --peers are voters. This error
		// makes WithLeader wait, as it does during an election.
		return replica.Result{}, raft.ErrNotLeader
	}
	if s.IsHandingOver() {
		return replica.Result{}, raft.ErrNotLeader
	}
	// The leader raises the cluster version only when a command needs it, because nodes can no longer
	// be downgraded to an older release afterwards.
	if needed := kvstore.Needs(cmd); needed > info.Version {
		if err := s.raiseVersion(ctx, needed); err != nil {
			return replica.Result{}, err
		}
	}
	return s.applyWithinQuota(ctx, cmd)
}
