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
	"dbdb/raft"
	"dbdb/raft/replica"
)

// leaderPoll is how long a request without a leader pauses before it looks again.
const leaderPoll = 10 * time.Millisecond

// procedure is what one node calls on another one, over the Raft port. The leader carries out all
// but joinCluster and readHistory.
type procedure byte

const (
	applyCommand       procedure = 1 + iota // a command for the log
	addServer                               // a JoinRequest
	removeServer                            // the name of a member
	transferLeadership                      // the name of a member, or nothing
	joinCluster                             // a JoinRequest to any member, which asks the leader
	readHistory                             // a historyQuery to any member
	renewKey                                // an index and a key: see Renew
)

// errUnknownProcedure indicates a bug: nodes of different versions connect, but must call only what both support.
var errUnknownProcedure = errors.New("another node called an unknown procedure")

func (s *Server) carryOut(ctx context.Context, p procedure, args []byte) ([]byte, error) {
	switch p {
	case applyCommand:
		// A command that is too large for a message would end all replication.
		if _, err := kvstore.Decode(args); err != nil {
			return nil, err
		}
		res, err := s.propose(ctx, args)
		return encodeResult(res), err
	case addServer:
		return s.addServer(ctx, args)
	case removeServer:
		return s.removeServer(ctx, string(args))
	case transferLeadership:
		return s.transferLeadership(ctx, string(args))
	case joinCluster:
		return s.join(ctx, args)
	case readHistory:
		return s.readHistory(args)
	case renewKey:
		return s.renewHere(ctx, args)
	}
	return nil, errUnknownProcedure
}

// Write carries out a command, once, and returns its result and the leader that gave it.
func (s *Server) Write(ctx context.Context, cmd []byte) (res replica.Result, by raft.NodeID, err error) {
	defer func(begin time.Time) { s.figures.count(&s.figures.writes, begin, err) }(time.Now())
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()
	res, err = s.session.Write(ctx, cmd, func(ctx context.Context, cmd []byte) (replica.Result, error) {
		return WithLeader(ctx, s, func(leader raft.Member, here bool) (replica.Result, error) {
			by = leader.ID
			if here {
				return s.propose(ctx, cmd)
			}
			if err := s.refuseOldNodes(ctx, kvstore.Needs(cmd)); err != nil { // the leader may be one
				return replica.Result{}, err
			}
			return decodeResult(s.ask(ctx, leader.ID, applyCommand, cmd))
		})
	})
	return res, by, err
}

// propose puts a command into the log of this leader. It raises the version of the cluster for the first
// command that needs a newer one, and not before: until then, every node can go back.
func (s *Server) propose(ctx context.Context, cmd []byte) (replica.Result, error) {
	if needed := kvstore.Needs(cmd); needed > s.backend.Info().Version {
		if err := s.raise(ctx, needed); err != nil {
			return replica.Result{}, err
		}
	}
	return s.backend.Node().Apply(ctx, cmd)
}

// atLeader has the leader carry out a procedure, and returns the answer's body.
func (s *Server) atLeader(ctx context.Context, p procedure, args []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()
	return WithLeader(ctx, s, func(leader raft.Member, here bool) ([]byte, error) {
		if here {
			return s.carryOut(ctx, p, args)
		}
		return s.ask(ctx, leader.ID, p, args)
	})
}

// WithLeader calls try with the leader, and whether that is this node. While there is none, it
// looks again. It repeats only what was certainly not done.
func WithLeader[T any](ctx context.Context, s *Server, try func(leader raft.Member, here bool) (T, error)) (result T, err error) {
	giveUp := time.Now().Add(s.leaderWait)
	for {
		leader, here, err := s.leader()
		if err == nil {
			result, err = try(leader, here)
		}
		retry := errors.Is(err, raft.ErrNotLeader) || errors.Is(err, errNotMember)
		if !retry || !time.Now().Before(giveUp) || !Pause(ctx, leaderPoll) {
			return result, err
		}
	}
}

func (s *Server) leader() (leader raft.Member, here bool, err error) {
	info := s.backend.Info()
	leader, known := info.Configuration.Member(info.Leader)
	switch {
	case info.Cluster == "":
		err = errNotMember
	case info.Leads():
		return raft.Member{ID: info.ID}, true, nil // it may have removed itself
	case info.removed():
		err = errRemoved
	case !known || leader.ID == info.ID:
		err = raft.ErrNotLeader
	}
	return leader, false, err
}

// Read is ClientRead for a linearizable read.
func (s *Server) Read(ctx context.Context) error { return s.ClientRead(ctx, false) }

// ClientRead is Readable, counted as one client read in the metrics.
func (s *Server) ClientRead(ctx context.Context, stale bool) (err error) {
	defer func(begin time.Time) { s.figures.count(&s.figures.reads, begin, err) }(time.Now())
	return s.Readable(ctx, stale)
}

// Readable waits until the local state may be read linearizably. A node that is still joining gets as much
// time as a cluster without a leader. A stale read may have any state, but after a start there is none until
// the leader says what is committed: no key would exist.
func (s *Server) Readable(ctx context.Context, stale bool) error {
	giveUp := time.Now().Add(s.leaderWait)
	for {
		switch info := s.backend.Info(); {
		case stale && info.LastApplied > 0:
			return nil
		case info.removed():
			return errRemoved // no leader would answer
		case info.Cluster != "":
			return s.backend.Node().Read(ctx)
		case !time.Now().Before(giveUp) || !Pause(ctx, leaderPoll):
			return errNotMember
		}
	}
}

// leaderCheck is how often what was forwarded looks whether there is another leader.
const leaderCheck = 100 * time.Millisecond

// ask has another node carry out a procedure. What may be repeated does not wait for a leader that has a
// successor: its machine may hang, or have lost its power, which no connection reports.
func (s *Server) ask(ctx context.Context, to raft.NodeID, p procedure, args []byte) (body []byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if p == applyCommand || p == renewKey {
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
	return nil, asError(status, body)
}

func message(p procedure, args []byte) []byte { return append([]byte{byte(p)}, args...) }

// asError turns the problem that another node has with a request into this node's error.
func asError(status int, body []byte) error {
	p := &Problem{Status: status}
	_ = json.Unmarshal(body, p)
	switch {
	case slices.Contains([]string{noLeader.Code, notMember.Code, removed.Code, stopping.Code}, p.Code):
		return raft.ErrNotLeader
	case p.Code == outcomeUnknown.Code || p.Code == "":
		return raft.ErrOutcomeUnknown
	}
	return p
}

// ClientRequest answers the message of another node. It is for rpc.Server.
func (s *Server) ClientRequest(message []byte, done func(reply []byte)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.writeDeadline)
		defer cancel()
		status := http.StatusOK
		body, err := s.serveNode(ctx, procedure(message[0]), message[1:])
		if err != nil {
			p := s.Explain(err)
			status, body = p.Status, JSON(p)
		}
		done(append(binary.BigEndian.AppendUint16(nil, uint16(status)), body...))
	}()
}

// serveNode never passes a request on, except for a node that joins: it knows no leader.
func (s *Server) serveNode(ctx context.Context, p procedure, args []byte) (body []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = s.Panicked("peer request", cause)
		}
	}()
	if _, here, err := s.leader(); (err != nil || !here) && p != joinCluster && p != readHistory {
		return nil, raft.ErrNotLeader
	}
	return s.carryOut(ctx, p, args)
}

// JSON is the body of an answer.
func JSON(v any) []byte {
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false) // people read it
	if err := e.Encode(v); err != nil {
		panic(err) // our own types always marshal
	}
	return body.Bytes()
}

// ReadReply returns the status and the body that the same answer has over HTTP.
func ReadReply(reply []byte) (status int, body []byte) {
	if len(reply) < 2 {
		return http.StatusInternalServerError, nil
	}
	return int(binary.BigEndian.Uint16(reply)), reply[2:]
}

func encodeResult(r replica.Result) []byte {
	buf := binary.AppendUvarint(nil, uint64(r.Index))
	buf = binary.AppendUvarint(buf, uint64(r.Term))
	return append(buf, r.Value...)
}

func decodeResult(body []byte, err error) (replica.Result, error) {
	if err != nil {
		return replica.Result{}, err
	}
	index, rest, ok := firstNumber(body)
	term, value, complete := firstNumber(rest)
	if !ok || !complete {
		return replica.Result{}, raft.ErrOutcomeUnknown
	}
	return replica.Result{Index: raft.Index(index), Term: raft.Term(term), Value: value}, nil
}

// firstNumber also returns what follows it.
func firstNumber(b []byte) (n uint64, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	return n, b[max(size, 0):], size > 0
}

// Pause waits for d. It returns false if ctx ends first.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
