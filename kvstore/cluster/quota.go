package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// The leader enforces the storage quota before it proposes a write. The state machine cannot: nodes have
// different limits, and all must apply a committed entry alike.
const (
	// quotaHeadroom is how far locks, and transactions that free as much as they add, may exceed the quota.
	quotaHeadroom = 1 << 20
	// guaranteedLocks keeps locks working in a store that is far above its quota, as after lowering it.
	guaranteedLocks = 1000
)

// reservations accounts for the writes that this leader has admitted and its store may not include yet.
type reservations struct {
	mu      sync.Mutex
	term    raft.Term // the store includes all writes of earlier terms
	pending int64     // bytes of writes that wait for their result
	// abandoned is the bytes of writes that timed out. They may still be applied, up to abandonedUntil.
	abandoned      int64
	abandonedUntil raft.Index
	logged         time.Time // the last rejection
}

// applyWithinQuota is RaftNode.Apply, unless the command would grow the store beyond the quota.
func (s *Server) applyWithinQuota(ctx context.Context, cmd []byte) (replica.Result, error) {
	reserved, err := s.admit(ctx, cmd)
	if err != nil {
		return replica.Result{}, err
	}
	result, err := s.backend.Node().Apply(ctx, cmd)
	if reserved > 0 {
		r := &s.reservations
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pending -= reserved
		if errors.Is(err, raft.ErrOutcomeUnknown) {
			r.abandoned += reserved
			r.abandonedUntil = s.backend.Info().LastIndex
		}
	}
	return result, err
}

// admit reserves room for a command. It passes a read barrier at the start of a term, because the log may
// hold writes that the previous leader admitted, and before a rejection, because a new leader may have
// made room.
func (s *Server) admit(ctx context.Context, cmd []byte) (reserved int64, err error) {
	info := s.backend.Info()
	quota, owner := s.monitor.ClusterQuota(info)
	most := kvstore.MaxGrowth(cmd)
	if quota == 0 || most == 0 {
		return 0, nil
	}
	if reserved, ok := s.reserve(info, cmd, most, quota); ok {
		return reserved, nil
	}
	if err := s.backend.Node().Read(ctx); err != nil {
		return 0, err
	}
	now := s.backend.Info()
	if !now.Leads() || now.Term != info.Term {
		return 0, raft.ErrNotLeader
	}
	s.reservations.beginTerm(now.Term)
	if reserved, ok := s.reserve(now, cmd, most, quota); ok {
		return reserved, nil
	}
	if s.reservations.shouldLog() {
		s.log.Warn("rejecting writes that would exceed the storage quota", "size", s.store.Size(), "quota", quota)
	}
	// An earlier attempt with the same idempotency key may be in flight, so this cannot say "nothing was done".
	return 0, api.QuotaExceeded.Because("the write would exceed the storage quota (%s of %s used): delete keys, or give %s more memory "+
		"or a larger --quota; this attempt was not applied", api.FormatBytes(s.store.Size()), api.FormatBytes(quota), owner)
}

// reserve adds a command's growth, which is at most the given bytes, to the pending writes if it fits.
func (s *Server) reserve(info Info, cmd []byte, most, quota int64) (reserved int64, ok bool) {
	r := &s.reservations
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term != info.Term {
		return 0, false
	}
	if info.LastApplied >= r.abandonedUntil {
		r.abandoned = 0
	}
	used := s.store.Size() + r.pending + r.abandoned
	// Far below the quota, the upper bound saves looking up the keys.
	if reserved = most; used+most > quota/2 {
		g := s.store.Growth(cmd)
		switch reserved = g.Added; {
		case used+g.Added <= quota:
		case g.Added == 0 && !g.Persists: // a lock that loses its TTL would make room for another guaranteed one
		case g.Lock && (used+g.Added <= quota+quotaHeadroom || s.store.Expiring() < guaranteedLocks):
		case g.Added <= g.Freed && used <= quota+quotaHeadroom: // bounded, as concurrent ones may free the same key
		default:
			return 0, false
		}
	}
	r.pending += reserved
	return reserved, true
}

// beginTerm records that the store includes all writes of earlier terms.
func (r *reservations) beginTerm(term raft.Term) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term > r.term {
		r.term, r.abandoned = term, 0
	}
}

// shouldLog limits the log to one rejection a minute.
func (r *reservations) shouldLog() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.logged) < time.Minute {
		return false
	}
	r.logged = time.Now()
	return true
}
