// Package cluster coordinates nodes on top of Raft: write forwarding, joins, member removal,
// leadership transfer and health monitoring.
//
// Followers forward writes rather than redirect them: curl does not follow redirects by default, and
// container hostnames do not resolve outside their network. Peer requests use the Raft port, whose
// handshake verifies the peer's identity. Package session retries writes after a failover.
//
// Reading order: forward.go (client requests), peer.go (peer requests), errors.go, join.go,
// members.go, transfer.go, version.go, quota.go. Status, readiness and metrics are in internal/monitor.
package cluster

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/history"
	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/kvstore/session"
	"dbdb/raft"
	"dbdb/raft/replica"

	"golang.org/x/sync/semaphore"
)

// Backend is the process behind the API. HTTP is served before the process belongs to a
// cluster, so that an operator can ask what it waits for.
type Backend interface {
	// Info never blocks: every request calls it.
	Info() Info
	// Node is this server's part in the cluster. It exists once Info has a Cluster.
	Node() RaftNode
	// Reachable reports whether the last attempt to talk to a member succeeded.
	Reachable(id raft.NodeID) bool
	// Ask sends a message to another member's ClientRequest. The error is raft.ErrOutcomeUnknown
	// if the message may have arrived. After any other error it did not, and never will.
	Ask(ctx context.Context, to raft.NodeID, message []byte) (reply []byte, err error)
	// Greet returns nil if a member answers at a Raft address.
	Greet(ctx context.Context, id raft.NodeID, addr string) error
}

// addressProber is an optional Backend extension. A Backend may also have Refusal(raft.NodeID) string,
// which tells Report why a running peer rejects connections.
type addressProber interface {
	// Connect returns nil if anything listens at an address: a node that joins does not know its cluster yet.
	Connect(ctx context.Context, addr string) error
}

// RaftNode is a node.Node. Its requests end with an error of package raft, or with that of
// a context that ended before anything was done.
type RaftNode interface {
	Apply(ctx context.Context, cmd []byte) (replica.Result, error)
	Read(ctx context.Context) error
	AddLearner(ctx context.Context, m raft.Member) error
	RemoveServer(ctx context.Context, id raft.NodeID) error
	TransferLeadership(ctx context.Context, to raft.NodeID) error
	Ping(ctx context.Context) error
}

// leaderOperations is an optional RaftNode extension for version upgrades and TTL renewal.
type leaderOperations interface {
	RaiseVersion(ctx context.Context, to uint64) error
	AsLeader(ctx context.Context, f func()) error
}

// Info is the local state of a process: its name, cluster ID, bootstrap progress and Raft status.
type Info = monitor.Info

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
	// Quota is the largest kvstore.Store.Size that this node can hold, or 0 for no limit. The leader
	// enforces the smallest quota of the voters.
	Quota int64
}

// Server is one node to the others: it asks them, and answers them.
type Server struct {
	backend Backend
	store   *kvstore.Store
	log     *slog.Logger
	monitor *monitor.Monitor
	session *session.Client

	leaderWait, writeDeadline time.Duration
	removals                  *semaphore.Weighted // one: see removeServer
	joins                     *semaphore.Weighted // one: see addServer
	reservations              reservations

	stopsSoon atomic.Bool
	draining  context.Context // ends with Drain
	drain     context.CancelFunc
}

// New returns a Server.
func New(o Options) *Server {
	s := &Server{
		backend: o.Backend, store: o.Store,
		log:           cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		session:       session.NewClient(),
		leaderWait:    cmp.Or(o.LeaderWait, LeaderWait),
		writeDeadline: cmp.Or(o.WriteDeadline, WriteDeadline),
		removals:      semaphore.NewWeighted(1),
		joins:         semaphore.NewWeighted(1),
	}
	if o.History == nil {
		o.History = history.New(o.Backend.Info().Name)
	}
	s.monitor = &monitor.Monitor{
		Backend: o.Backend, Store: o.Store, History: o.History, Metrics: monitor.NewMetrics(),
		Release: Release, StallLimit: WriteDeadline, Stopping: s.StopsSoon, Quota: max(o.Quota, 0),
		Call: func(ctx context.Context, to raft.NodeID, q monitor.HistoryQuery) ([]byte, error) {
			return s.callPeer(ctx, to, readHistory, JSON(q))
		},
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

// Ping returns nil if the node's loop responds within a second, or if there is none yet.
func (s *Server) Ping(ctx context.Context) error {
	if s.backend.Info().Cluster == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return s.backend.Node().Ping(ctx)
}

// Status returns this node's status.
func (s *Server) Status(info Info) api.StatusReply { return s.monitor.Status(info) }

// Checks returns the readiness checks.
func (s *Server) Checks(info Info) []api.Check { return s.monitor.Checks(info) }

// Report describes the whole cluster from the data that Observe collected.
func (s *Server) Report() api.ClusterReply { return s.monitor.Report() }

// Observe polls all members once a second until ctx ends.
func (s *Server) Observe(ctx context.Context) {
	var polls sync.WaitGroup
	defer polls.Wait()
	for next := time.Duration(0); Pause(ctx, next); {
		s.monitor.Sample(ctx, &polls)
		s.monitor.LogStorage(s.log)
		next = 3*time.Second/2 - time.Duration(time.Now().Nanosecond()) // mid-second, so a late timer skips no sample
	}
}

// WriteFigures writes this node's request and storage metrics in the Prometheus text format.
func (s *Server) WriteFigures(w io.Writer) {
	s.monitor.Metrics.WritePrometheus(w)
	s.monitor.WriteStorageMetrics(w)
}

// Synced records the latency of one WAL write and fsync.
func (s *Server) Synced(d time.Duration) { s.monitor.Metrics.Syncs.Add(d) }

// Pause waits for d. It returns false if ctx ends first.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Release names the build of this process: its release, or its commit if it has none.
func Release() string {
	info, _ := debug.ReadBuildInfo()
	version := cmp.Or(info.Main.Replace, &info.Main).Version  // go install needs a replace directive
	if parts := strings.Split(version, "-"); len(parts) > 2 { // between releases: v1.2.1-0.20261231235959-2564bd55988b
		return parts[len(parts)-1]
	}
	return version
}
