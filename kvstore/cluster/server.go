// Package cluster coordinates nodes on top of Raft: write forwarding, joins, member removal,
// leadership transfer and health monitoring.
//
// Followers forward writes rather than redirect them: curl does not follow redirects by default, and
// container hostnames do not resolve outside their network. Peer requests use the Raft port, whose
// handshake verifies the peer's identity. Package session retries writes after a failover.
//
// Reading order: forward.go (write forwarding and peer requests),
// backend.go (the process behind it), errors.go, renew.go, join.go, members.go, transfer.go, version.go. Then what an
// operator sees: status.go, ready.go, observe.go, report.go, summary.go.
package cluster

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster/history"
	"dbdb/kvstore/session"

	"golang.org/x/sync/semaphore"
)

// Defaults of Options.
const (
	LeaderWait    = 2 * time.Second
	WriteDeadline = 5 * time.Second
)

// Options configures a Server. Zero durations mean the default.
type Options struct {
	Backend Backend
	Store   *kvstore.Store
	Logger  *slog.Logger
	// History remembers what all nodes do. Default: a new one.
	History *history.Memory
	// LeaderWait is how long a request waits while no leader is known.
	LeaderWait time.Duration
	// WriteDeadline is how long a write may take before its outcome is unknown.
	WriteDeadline time.Duration
}

// Server is one node to the others: it asks them, and answers them.
type Server struct {
	backend Backend
	store   *kvstore.Store
	log     *slog.Logger
	figures *figures
	history *history.Memory
	session *session.Client

	leaderWait, writeDeadline time.Duration
	removals                  *semaphore.Weighted // one: see removeServer

	observations sync.Map // an observation of each node, by its name: see Observe

	stopsSoon atomic.Bool
	draining  context.Context // ends with Drain
	drain     context.CancelFunc
}

// New returns a Server.
func New(o Options) *Server {
	s := &Server{
		backend: o.Backend, store: o.Store, log: o.Logger, figures: newFigures(), history: o.History,
		session:       session.NewClient(),
		leaderWait:    cmp.Or(o.LeaderWait, LeaderWait),
		writeDeadline: cmp.Or(o.WriteDeadline, WriteDeadline),
		removals:      semaphore.NewWeighted(1),
	}
	if s.history == nil {
		s.history = history.New(o.Backend.Info().Name)
	}
	s.draining, s.drain = context.WithCancel(context.Background())
	return s
}

// AnnounceStop says that this node is not ready any more, so that load balancers choose other ones. It
// still serves.
func (s *Server) AnnounceStop() { s.stopsSoon.Store(true) }

// StopsSoon reports whether this node has announced its stop.
func (s *Server) StopsSoon() bool { return s.stopsSoon.Load() }

// Drain also ends the watches.
func (s *Server) Drain() {
	s.AnnounceStop()
	s.drain()
}

// Draining is closed by Drain.
func (s *Server) Draining() <-chan struct{} { return s.draining.Done() }
