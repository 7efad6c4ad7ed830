package rpc

import (
	"errors"
	"fmt"
	"time"

	"dbdb/raft"
)

// This file defines a call, which Client creates and a sender queues. Read it after client.go.

// A call can end with one of these errors instead of a reply. A call can also end with a network
// error, a *RefusedError, or an error that the peer reports. An error does not prove that the
// request was lost: after errTimeout, for example, the peer may have handled the request.
var (
	errTimeout          = errors.New("no reply within the deadline")
	errBusy             = fmt.Errorf("%w: too many pending calls to this server", raft.ErrBusy)
	errNotMember        = errors.New("not a member of the configuration")
	errAddrChanged      = errors.New("the member's address changed")
	errClosed           = errors.New("the transport is closed")
	errMissingReplies   = errors.New("connection closed: too many calls without a reply")
	errSilent           = errors.New("connection closed: calls timed out and nothing was received")
	errClosedByPeer     = errors.New("the connection was closed by the other server")
	errDialTimeout      = errors.New("the dial timed out")
	errHandshakeTimeout = errors.New("the handshake timed out")
)

// A call is a request that is waiting for its reply. Its three function fields hide the types of
// the request and the reply, so that one queue can hold calls of every kind.
type call struct {
	kind     frameKind // the kind of the request
	queuedAt time.Time
	deadline time.Time
	timeout  time.Duration

	// sent is set when the call leaves the sender's queue. From then on, the peer may receive the
	// request.
	sent bool
	// bulk marks a request that is subject to flow control: an AppendEntries with entries, an
	// InstallSnapshot, or a long client request. Bulk requests never overtake each other, but other
	// requests may overtake them.
	bulk bool

	encode func(buf []byte) []byte  // appends the request to buf
	decode func(reply []byte) error // decodes the reply and stores it in the call
	end    func(err error)          // passes the stored reply or err to the done callback
}

// newCall returns a call whose request is args. When the call ends, the done callback receives the
// reply or an error.
func newCall[A, R any](kind frameKind, args A, encode func([]byte, A) []byte, decode func([]byte) (R, error), done func(R, error)) *call {
	var reply R
	return &call{
		kind: kind,
		encode: func(buf []byte) []byte {
			buf = encode(buf, args)
			// Let the garbage collector free the arguments. Otherwise they would stay in memory
			// with the call, which net/rpc keeps even if no reply ever arrives.
			args = *new(A)
			return buf
		},
		decode: func(data []byte) (err error) {
			reply, err = decode(data)
			return err
		},
		end: func(err error) {
			done(reply, err)
			done = nil // The callback usually refers to the arguments too.
		},
	}
}

// readReply decodes the call's reply from f. If the peer sent an error in place of a reply,
// readReply returns that error as remoteErr, and only this call fails. A non-nil err means that the
// frame is malformed, and the connection must be closed.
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
