package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// leaderPoll is how long a request without a leader pauses before it looks again.
const leaderPoll = 10 * time.Millisecond

// Write carries out a command, once, and returns its result and the leader that gave it.
func (s *Server) Write(ctx context.Context, cmd []byte) (res replica.Result, by raft.NodeID, err error) {
	defer func(begin time.Time) { s.recordWrite(begin, res, err) }(time.Now())
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()
	res, err = s.session.Write(ctx, cmd, func(ctx context.Context, cmd []byte) (replica.Result, error) {
		return WithLeader(ctx, s, func(leader raft.Member, here bool) (replica.Result, error) {
			by = leader.ID
			if here {
				return s.propose(ctx, cmd)
			}
			return s.forward(ctx, leader.ID, cmd)
		})
	})
	return res, by, err
}

// forward sends a command to the leader, and returns the leader's result. At the leader, the request
// continues in ClientRequest.
func (s *Server) forward(ctx context.Context, leader raft.NodeID, cmd []byte) (replica.Result, error) {
	// The leader may run a release that cannot apply this command.
	if err := s.refuseOldNodes(ctx, kvstore.Needs(cmd)); err != nil {
		return replica.Result{}, err
	}
	s.logForward(leader)
	result, err := decodeResult(s.callPeer(ctx, leader, applyCommand, cmd))
	s.logForwardResult(leader, result, err)
	return result, err
}

// propose puts a command into the log of this leader. It raises the version of the cluster for the first
// command that needs a newer one, and not before: until then, every node can go back.
func (s *Server) propose(ctx context.Context, cmd []byte) (replica.Result, error) {
	info := s.backend.Info()
	if info.Forming != "" {
		return replica.Result{}, raft.ErrNotLeader // the request waits as it would for an election
	}
	if needed := kvstore.Needs(cmd); needed > info.Version {
		if err := s.raise(ctx, needed); err != nil {
			return replica.Result{}, err
		}
	}
	return s.applyWithinQuota(ctx, cmd)
}

// atLeader has the leader carry out a procedure, and returns the answer's body.
func (s *Server) atLeader(ctx context.Context, p procedure, args []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()
	return WithLeader(ctx, s, func(leader raft.Member, here bool) ([]byte, error) {
		if here {
			return s.dispatch(ctx, p, args)
		}
		return s.callPeer(ctx, leader.ID, p, args)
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
	case monitor.Removed(info):
		err = errRemoved
	case !known || leader.ID == info.ID:
		err = raft.ErrNotLeader
	}
	return leader, false, err
}

// ClientRead is Readable, counted as one client read in the metrics.
func (s *Server) ClientRead(ctx context.Context, stale bool) (err error) {
	defer func(begin time.Time) { s.monitor.Metrics.Record(&s.monitor.Metrics.Reads, begin, err) }(time.Now())
	return s.Readable(ctx, stale)
}

// Readable waits until the local state may be read linearizably. A node that is still joining gets as much
// time as a cluster without a leader. A stale read may have any state, but after a start there is none until
// the leader says what is committed: no key would exist. The same holds for an empty snapshot, such as the
// one that advances a new cluster's index.
func (s *Server) Readable(ctx context.Context, stale bool) error {
	giveUp := time.Now().Add(s.leaderWait)
	for {
		switch info := s.backend.Info(); {
		case stale && info.LastApplied > 0 && (info.LastApplied > info.SnapshotIndex || s.store.Len() > 0):
			return nil
		case monitor.Removed(info):
			return errRemoved // no leader would answer
		case info.Cluster != "":
			return s.backend.Node().Read(ctx)
		case !time.Now().Before(giveUp) || !Pause(ctx, leaderPoll):
			return errNotMember
		}
	}
}

// Renew restarts a key's TTL on the leader if the key's index equals only (0 matches any). It returns the
// key's index and TTL, or zeros. Renewal is idempotent, so it is retried after a failover.
func (s *Server) Renew(ctx context.Context, key string, only raft.Index) (has raft.Index, ttl int, err error) {
	defer func(begin time.Time) { s.monitor.Metrics.Record(&s.monitor.Metrics.Writes, begin, err) }(time.Now())
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()
	if s.backend.Info().Version < kvstore.TTLVersion { // the leader may not know this request
		err := s.Readable(ctx, false)
		if e, _ := s.store.Entry(key); err != nil || e.TTL == 0 {
			return e.Index, 0, err
		}
	}
	args := append(binary.AppendUvarint(nil, uint64(only)), key...)
	for {
		body, err := s.atLeader(ctx, renewKey, args)
		if !errors.Is(err, raft.ErrOutcomeUnknown) || !Pause(ctx, leaderPoll) {
			index, rest, _ := cutUvarint(body)
			seconds, _, _ := cutUvarint(rest)
			return raft.Index(index), int(seconds), err
		}
	}
}

// renewAsLeader is Renew at the leader.
func (s *Server) renewAsLeader(ctx context.Context, args []byte) ([]byte, error) {
	only, key, ok := cutUvarint(args)
	leader, supported := s.backend.Node().(leaderOperations)
	if !ok || !supported {
		return nil, errUnknownProcedure
	}
	for {
		var answer []byte
		err := leader.AsLeader(ctx, func() {
			if has, ttl, settled := s.store.Renew(string(key), raft.Index(only)); settled {
				answer = binary.AppendUvarint(binary.AppendUvarint(nil, uint64(has)), uint64(ttl))
			}
		})
		if err != nil { // the function may still run, so answer is not ours
			return nil, err
		}
		if answer != nil {
			return answer, nil
		}
		if !Pause(ctx, leaderPoll) { // the key is being deleted
			return nil, raft.ErrOutcomeUnknown
		}
	}
}
