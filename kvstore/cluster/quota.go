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

// This file enforces the storage quota.
//
// The leader checks the quota before it proposes a write. The state machine cannot make this check,
// because each node configures its own quota, but all nodes must apply a committed entry in the same
// way.
//
// The store's size does not include the writes in flight. So the leader reserves room for each write
// that it admits, and releases the reservation when the write has been applied.

// applyWithinQuota passes a command to Raft, unless the command would grow the store beyond the
// quota. It waits for the command's result.
func (s *Server) applyWithinQuota(ctx context.Context, cmd []byte) (replica.Result, error) {
	reserved, err := s.admit(ctx, cmd)
	if err != nil {
		return replica.Result{}, err
	}
	// The write continues in node.Node.Apply, which succeeds once the command is committed and this
	// node has applied it.
	result, err := s.backend.Node().Apply(ctx, cmd)
	if reserved > 0 {
		s.release(reserved, err)
	}
	return result, err
}

const (
	// quotaHeadroom is how many bytes beyond the quota the store may use for locks, and for writes
	// that free at least as much as they add.
	quotaHeadroom = 1 << 20
	// guaranteedLocks keeps locks working in a store that is far above its quota, for example after
	// the quota was lowered. A lock is always admitted while fewer keys than this have a TTL.
	guaranteedLocks = 1000
)

// reservations counts the bytes of writes that this leader has admitted, but that its store may not
// include yet.
type reservations struct {
	mu sync.Mutex
	// term is the latest term in which Server.admit has completed a read barrier. Until a new leader
	// has completed a barrier, its store may lack an earlier leader's writes, and report too small a
	// size. So Server.reserve fails in any other term.
	term raft.Term
	// pending is the room reserved for writes that are waiting for their results.
	pending int64
	// abandoned is the room reserved for writes whose outcome is unknown, which may still be applied.
	// abandonedUntil is the log's last index at the time of the latest such write. Once this node has
	// applied that index, the store includes all of these writes that took effect, so the room is
	// released.
	abandoned      int64
	abandonedUntil raft.Index
	// lastLogged is when a rejection was last logged.
	lastLogged time.Time
}

// admit reserves room for a command, and returns the number of bytes reserved. It returns an error
// if the command does not fit.
func (s *Server) admit(ctx context.Context, cmd []byte) (reserved int64, err error) {
	info := s.backend.Info()
	quota, limitedBy := s.monitor.ClusterQuota(info)
	maxGrowth := kvstore.MaxGrowth(cmd)
	if quota == 0 || maxGrowth == 0 {
		return 0, nil
	}
	reserved, ok := s.reserve(info, cmd, maxGrowth, quota)
	if ok {
		return reserved, nil
	}

	// s.reserve fails in two cases, and each needs a read barrier before the second try:
	//
	//   - The term is new. The log may hold writes that the previous leader admitted, and that the
	//     store does not include yet.
	//   - The command does not fit. But this node's store may be out of date: this node may have been
	//     deposed without knowing it, and the new leader may have deleted keys.
	if err := s.backend.Node().Read(ctx); err != nil {
		return 0, err
	}
	current := s.backend.Info()
	if !current.Leads() || current.Term != info.Term {
		return 0, raft.ErrNotLeader
	}
	s.reservations.beginTerm(current.Term)
	reserved, ok = s.reserve(current, cmd, maxGrowth, quota)
	if ok {
		return reserved, nil
	}

	if s.reservations.shouldLog() {
		s.log.Warn("rejecting writes that would exceed the storage quota", "size", s.store.Size(), "quota", quota)
	}
	// Unlike other errors, this message does not say "nothing was done". An earlier attempt of the same
	// write, with the same idempotency key, may still be in flight and take effect.
	return 0, api.QuotaExceeded.Because("the write would exceed the storage quota (%s of %s used): delete keys, or give %s more memory "+
		"or a larger --quota; this attempt was not applied", api.FormatBytes(s.store.Size()), api.FormatBytes(quota), limitedBy)
}

// reserve adds a command's growth to reservations.pending. It fails if the command does not fit, or
// if beginTerm has not been called for info.Term. maxGrowth is an upper bound on the growth.
func (s *Server) reserve(info Info, cmd []byte, maxGrowth, quota int64) (reserved int64, ok bool) {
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

	// If the store would stay at most half full, the upper bound is precise enough. Reserving it avoids
	// computing the exact growth, which looks up every key of the command.
	if used+maxGrowth <= quota/2 {
		r.pending += maxGrowth
		return maxGrowth, true
	}
	growth := s.store.Growth(cmd)
	if !s.fits(growth, used, quota) {
		return 0, false
	}
	r.pending += growth.Added
	return growth.Added, true
}

// fits reports whether the leader may admit a write with this growth. A write must stay within the
// quota, with three exceptions that keep a full store usable.
func (s *Server) fits(growth kvstore.Growth, used, quota int64) bool {
	if used+growth.Added <= quota {
		return true
	}
	// A write that adds nothing fits, unless it removes a key's TTL. Locks may exceed the quota (see
	// below), so a client could otherwise grow the store without limit, by creating locks and then
	// removing their TTLs.
	if growth.Added == 0 && !growth.Persists {
		return true
	}
	// A lock may exceed the quota by quotaHeadroom. While fewer than guaranteedLocks keys have a TTL, a
	// lock always fits.
	limit := quota + quotaHeadroom
	if growth.Lock && (used+growth.Added <= limit || s.store.Expiring() < guaranteedLocks) {
		return true
	}
	// A write that frees at least as much as it adds fits while the store is within quotaHeadroom of
	// the quota. That limit is needed because concurrent writes may all expect to free the same key,
	// although only one of them will.
	return growth.Added <= growth.Freed && used <= limit
}

// release ends a write's reservation. applyErr is the error that RaftNode.Apply returned. If the
// outcome is unknown, the reservation moves to reservations.abandoned.
func (s *Server) release(reserved int64, applyErr error) {
	r := &s.reservations
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending -= reserved
	if errors.Is(applyErr, raft.ErrOutcomeUnknown) {
		r.abandoned += reserved
		r.abandonedUntil = s.backend.Info().LastIndex
	}
}

// beginTerm records that the store includes all writes of the terms before term.
func (r *reservations) beginTerm(term raft.Term) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term > r.term {
		r.term = term
		r.abandoned = 0
	}
}

// shouldLog reports whether to log a rejection. It returns true at most once a minute.
func (r *reservations) shouldLog() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.lastLogged) < time.Minute {
		return false
	}
	r.lastLogged = time.Now()
	return true
}
