package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// procedure identifies a peer request. All but joinCluster and readHistory require the leader.
type procedure byte

const (
	applyCommand       procedure = 1 + iota // a command for the log
	addServer                               // a JoinRequest
	removeServer                            // the name of a member
	transferLeadership                      // the name of a member, or nothing
	joinCluster                             // a JoinRequest to any member, which asks the leader
	readHistory                             // a monitor.HistoryQuery to any member
	renewKey                                // an index and a key: see Renew
	raiseVersion                            // a cluster version: see Finalize
	pollQueue                               // an action, a waiter and a key: see AwaitTurn
)

// errUnknownProcedure indicates a bug: nodes of different versions connect, but must call only what both support.
var errUnknownProcedure = errors.New("another node called an unknown procedure")

func (s *Server) dispatch(ctx context.Context, p procedure, args []byte) ([]byte, error) {
	switch p {
	case applyCommand:
		// A command that is too large for a message would end all replication.
		if err := kvstore.Validate(args); err != nil {
			return nil, err
		}
		s.logForwarded()
		res, err := s.propose(ctx, args)
		header := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(res.Index)), uint64(res.Term))
		return append(header, res.Value...), err
	case addServer:
		return s.addServer(ctx, args)
	case removeServer:
		return s.removeServer(ctx, string(args))
	case transferLeadership:
		return s.transferLeadership(ctx, string(args))
	case joinCluster:
		return s.join(ctx, args)
	case readHistory:
		reply, err := s.monitor.ServeHistory(args)
		return JSON(reply), err
	case renewKey:
		return s.renewAsLeader(ctx, args)
	case pollQueue:
		return s.pollQueueAsLeader(ctx, args)
	case raiseVersion:
		if len(args) == 1 && uint64(args[0]) <= raft.MaxVersion() {
			return nil, s.raise(ctx, uint64(args[0]))
		}
	}
	return nil, errUnknownProcedure
}

// leaderCheck is how often a forwarded request checks for a new leader.
const leaderCheck = 100 * time.Millisecond

// callPeer runs a procedure on a peer. Retryable calls are canceled when the leader changes, because
// a connection does not report a hung or powered-off machine.
func (s *Server) callPeer(ctx context.Context, to raft.NodeID, p procedure, args []byte) (body []byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if p == applyCommand || p == renewKey || p == pollQueue {
		go func() {
			for Pause(ctx, leaderCheck) {
				if now := s.backend.Info().Leader; now != "" && now != to {
					cancel()
				}
			}
		}()
	}
	reply, err := s.backend.Ask(ctx, to, message(p, args))
	switch {
	case errors.Is(err, raft.ErrOutcomeUnknown), errors.Is(err, raft.ErrBusy):
		return nil, err
	case err != nil:
		return nil, raft.ErrNotLeader // it never arrived
	}
	status, body := ReadReply(reply)
	if status == http.StatusOK {
		return body, nil
	}
	return nil, decodeError(status, body)
}

func message(p procedure, args []byte) []byte { return append([]byte{byte(p)}, args...) }

// decodeError converts a peer's error response into a local error.
func decodeError(status int, body []byte) error {
	p := &api.Problem{Status: status}
	_ = json.Unmarshal(body, p)
	switch {
	case slices.Contains([]string{api.NoLeader.Code, api.NotMember.Code, api.Removed.Code, api.Stopping.Code}, p.Code):
		return raft.ErrNotLeader
	case p.Code == api.OutcomeUnknown.Code || p.Code == "":
		return raft.ErrOutcomeUnknown
	}
	return p
}

// ClientRequest handles a peer request for rpc.Server.
func (s *Server) ClientRequest(message []byte, done func(reply []byte)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.writeDeadline)
		defer cancel()
		status := http.StatusOK
		body, err := s.servePeer(ctx, procedure(message[0]), message[1:])
		if err != nil {
			p := s.Explain(err)
			status, body = p.Status, JSON(p)
		}
		done(append(binary.BigEndian.AppendUint16(nil, uint16(status)), body...))
	}()
}

// servePeer forwards only join requests, because a joining node does not know the leader.
func (s *Server) servePeer(ctx context.Context, p procedure, args []byte) (body []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = s.Panicked("peer request", cause)
		}
	}()
	if _, here, err := s.leader(); (err != nil || !here) && p != joinCluster && p != readHistory {
		return nil, raft.ErrNotLeader
	}
	return s.dispatch(ctx, p, args)
}

// JSON encodes a response body.
func JSON(v any) []byte {
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false) // people read it
	if err := e.Encode(v); err != nil {
		panic(err) // our own types always marshal
	}
	return body.Bytes()
}

// ReadReply splits a peer's response into an HTTP status and a body.
func ReadReply(reply []byte) (status int, body []byte) {
	if len(reply) < 2 {
		return http.StatusInternalServerError, nil
	}
	return int(binary.BigEndian.Uint16(reply)), reply[2:]
}

func decodeResult(body []byte, err error) (replica.Result, error) {
	if err != nil {
		return replica.Result{}, err
	}
	index, rest, ok := cutUvarint(body)
	term, value, complete := cutUvarint(rest)
	if !ok || !complete {
		return replica.Result{}, raft.ErrOutcomeUnknown
	}
	return replica.Result{Index: raft.Index(index), Term: raft.Term(term), Value: value}, nil
}

// cutUvarint returns the leading uvarint of b and the remaining bytes.
func cutUvarint(b []byte) (n uint64, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	return n, b[max(size, 0):], size > 0
}
