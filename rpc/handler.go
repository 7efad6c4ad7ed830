package rpc

import (
	"errors"
	"fmt"

	"dbdb/raft"
)

// This file passes decoded requests from net/rpc to the node. Read it after serverconn.go.

// Handler receives the requests of other servers. Package node implements it. The requests of one
// connection reach the Handler one at a time, in the order in which they arrived.
//
// A method returns as soon as it has passed the request to the node's loop. The Handler passes the
// reply to the done callback later, after any fsync that the reply depends on. It may run the
// callback on any goroutine, but at most once, and not after the node has closed. If the callback
// never runs, the request is forgotten when its connection closes.
//
// The Handler owns the arguments, including the memory that their Data fields point to.
type Handler interface {
	RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply))
	AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply))
	InstallSnapshot(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply))
	TimeoutNow(a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply))
	ReadIndex(a raft.ReadIndexArgs, done func(raft.ReadIndexReply))
}

// A service is the object whose methods net/rpc calls. It has a method for each RPC, with the
// signature that net/rpc requires. Each connection has its own service.
//
// The methods ignore net/rpc's reply parameter. To fill it in, a method would have to wait for the
// Handler's fsync. Later requests would then wait too, and could not share that fsync. The Handler
// replies through replyFunc instead.
//
// A panic in the Handler is not recovered, and ends the process. Such a panic means that an
// invariant is broken, so no later reply could be trusted.
type service struct{ conn *serverConn }

func (s service) RequestVote(a *raft.RequestVoteArgs, _ *struct{}) error {
	s.conn.server.handler.RequestVote(*a, s.conn.replyFunc(Encode[raft.RequestVoteReply]))
	return nil
}

func (s service) AppendEntries(a *raft.AppendEntriesArgs, _ *struct{}) error {
	s.conn.server.handler.AppendEntries(*a, s.conn.replyFunc(Encode[raft.AppendEntriesReply]))
	return nil
}

func (s service) InstallSnapshot(a *raft.InstallSnapshotArgs, _ *struct{}) error {
	s.conn.server.handler.InstallSnapshot(*a, s.conn.replyFunc(Encode[raft.InstallSnapshotReply]))
	return nil
}

func (s service) TimeoutNow(a *raft.TimeoutNowArgs, _ *struct{}) error {
	s.conn.server.handler.TimeoutNow(*a, s.conn.replyFunc(Encode[raft.TimeoutNowReply]))
	return nil
}

func (s service) ReadIndex(a *raft.ReadIndexArgs, _ *struct{}) error {
	s.conn.server.handler.ReadIndex(*a, s.conn.replyFunc(Encode[raft.ReadIndexReply]))
	return nil
}

// ClientRequest passes a client request to Server.OnRequest. An empty request is a ping, and gets
// an empty reply at once.
func (s service) ClientRequest(request *[]byte, _ *struct{}) error {
	done := s.conn.replyFunc(encodeRaw)
	onRequest := s.conn.server.OnRequest
	switch {
	case len(*request) == 0:
		done(nil)
	case onRequest == nil:
		return errors.New("this server does not accept client requests")
	default:
		onRequest(*request, done)
	}
	return nil
}

// replyFunc returns the done callback for the request that is being dispatched. The request counts
// toward c.handlerBytes until the callback is called.
func (c *serverConn) replyFunc[R any](encode func([]byte, R) []byte) func(R) {
	// Copy these values now, because the next request overwrites lastFrame.
	kind := c.lastFrame.kind.reply()
	seq := c.lastFrame.seq
	size := int64(c.lastFrame.length)
	c.handlerBytes.Add(size)
	return func(reply R) {
		c.handlerBytes.Add(-size)
		c.queueReply(kind, seq, func(out []byte) []byte { return encode(out, reply) })
	}
}

// method returns the name under which net/rpc finds the method for requests of kind k.
func (k frameKind) method() string {
	switch k {
	case kindRequestVoteArgs:
		return "Raft.RequestVote"
	case kindAppendEntriesArgs:
		return "Raft.AppendEntries"
	case kindReadIndexArgs:
		return "Raft.ReadIndex"
	case kindInstallSnapshotArgs:
		return "Raft.InstallSnapshot"
	case kindTimeoutNowArgs:
		return "Raft.TimeoutNow"
	case kindClientRequestArgs:
		return "Raft.ClientRequest"
	}
	return fmt.Sprintf("Raft.Kind%d", k) // net/rpc will reply that there is no such method.
}
