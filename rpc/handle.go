package rpc

import (
	"errors"

	"dbdb/raft"
)

// Handler receives the calls of other servers; package node implements it. A method
// returns after it has handed the call over to the node's loop. It does not wait for
// the reply: done gets that later, after the fsync it depends on. The calls of one
// connection come one after the other, in the order in which they were made.
//
// done is called at most once, from any goroutine, and not after the node has closed;
// a call whose done never comes ends with its connection. The arguments belong to
// the handler, with the memory that their Data points to.
type Handler interface {
	RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply))
	AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply))
	InstallSnapshot(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply))
	TimeoutNow(a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply))
	ReadIndex(a raft.ReadIndexArgs, done func(raft.ReadIndexReply))
}

// service has a method for each RPC, in the form that net/rpc asks for; each connection has
// its own. The replies that net/rpc provides stay unused: a method that waited for the
// handler's would hold up the requests behind it, which share the fsync. A handler that
// panics ends the process: after a broken invariant, no answer can be trusted.
type service struct{ conn *serverConn }

func (s service) RequestVote(a *raft.RequestVoteArgs, _ *struct{}) error {
	s.conn.server.handler.RequestVote(*a, replier(s.conn, EncodeRequestVoteReply))
	return nil
}

func (s service) AppendEntries(a *raft.AppendEntriesArgs, _ *struct{}) error {
	s.conn.server.handler.AppendEntries(*a, replier(s.conn, EncodeAppendEntriesReply))
	return nil
}

func (s service) InstallSnapshot(a *raft.InstallSnapshotArgs, _ *struct{}) error {
	s.conn.server.handler.InstallSnapshot(*a, replier(s.conn, EncodeInstallSnapshotReply))
	return nil
}

func (s service) TimeoutNow(a *raft.TimeoutNowArgs, _ *struct{}) error {
	s.conn.server.handler.TimeoutNow(*a, replier(s.conn, EncodeTimeoutNowReply))
	return nil
}

func (s service) ReadIndex(a *raft.ReadIndexArgs, _ *struct{}) error {
	s.conn.server.handler.ReadIndex(*a, replier(s.conn, EncodeReadIndexReply))
	return nil
}

// ClientRequest answers an empty request itself: it asks only whether the connection works.
func (s service) ClientRequest(request *[]byte, _ *struct{}) error {
	done := replier(s.conn, appendBytes)
	switch onRequest := s.conn.server.OnRequest; {
	case len(*request) == 0:
		done(nil)
	case onRequest == nil:
		return errors.New("this server does not accept client requests")
	default:
		onRequest(*request, done)
	}
	return nil
}

// replier returns the done of the request that was read last.
func replier[R any](c *serverConn, encode func([]byte, R) []byte) func(R) {
	kind, seq, size := c.frame.kind+1, c.frame.seq, int64(c.frame.size)
	c.held.Add(size)
	return func(r R) {
		c.held.Add(-size)
		c.reply(kind, seq, func(out []byte) []byte { return encode(out, r) })
	}
}
