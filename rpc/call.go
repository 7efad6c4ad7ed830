package rpc

import (
	"errors"
	"fmt"
	"time"

	"dbdb/raft"
)

// This file defines a call, which Client creates and a sender queues. Read it after client.go.

// These errors end a call that has no reply. A call can also end with a network error, a
// *RefusedError, or an error that the peer reports. An error does not prove that the request was
// lost: after errTimeout, for example, the peer may have handled the request.
var (
	errTimeout          = errors.New("no reply within the deadline")
	errBusy             = fmt.Errorf("%w: too many pending calls to this server", raft.ErrBusy)
	errNotMember        = errors.New("not a member of the configuration")
	errAddrChanged      = errors.New("the member's address changed")
	errClosed           = errors.New("the transport is closed")
	errMissingReplies   = errors.New("connection closed: too many calls without a reply")
	errSilent           = errors.New("connection closed: calls timed out and nothing was received")
	errClosedByPeer     = errors.New("the connection was closed by the other server")
	errHandshakeTimeout = errors.New("the handshake timed out")
)

// A call is a request that is waiting for its reply. Its three functions hide the types of the
// request and the reply, so that one queue can hold calls of every kind.
type call struct {
	kind     frameKind // the kind of the request
	queuedAt time.Time
	deadline time.Time
	timeout  time.Duration

	// sent is set when the call leaves the sender's queue. From then on, the peer may receive the
	// request.
	sent bool
	// bulk marks a request that carries entries, a snapshot chunk or a long client request. Only
	// such a request can be large enough to be fragmented. Bulk requests never overtake each other,
	// but other requests may overtake them.
	bulk bool

	encode func(buf []byte) []byte  // appends the request to buf
	decode func(reply []byte) error // decodes the reply and keeps it for end
	end    func(err error)          // calls done with the decoded reply, or with err
}

// newCall returns a call that sends args, and passes the reply or an error to done.
func newCall[A, R any](kind frameKind, args A, encode func([]byte, A) []byte, decode func([]byte) (R, error), done func(R, error)) *call {
	var reply R
	return &call{
		kind: kind,
		encode: func(buf []byte) []byte {
			buf = encode(buf, args)
			// Release the arguments. net/rpc keeps the call until its reply arrives, which may be never.
			args = *new(A)
			return buf
		},
		decode: func(data []byte) (err error) {
			reply, err = decode(data)
			return err
		},
		end: func(err error) { done(reply, err) },
	}
}

// readReply decodes the call's reply from f. If the peer sent an error in place of a reply,
// readReply returns it as remoteErr, which ends only this call. A non-nil err means that the frame
// is malformed, which ends the connection.
func (c *call) readReply(f frame) (remoteErr, err error) {
	switch f.kind {
	case c.kind.reply():
		return nil, c.decode(f.payload)
	case kindError:
		return errors.New("error: " + string(f.payload)), nil
	}
	return nil, malformed("reply of kind %d to a call of kind %d", f.kind, c.kind)
}

// isReplication reports whether the call is an AppendEntries or an InstallSnapshot. Only a leader
// makes these calls.
func (c *call) isReplication() bool {
	return c.kind == kindAppendEntriesArgs || c.kind == kindInstallSnapshotArgs
}
