// Package node runs one server: a replica with its goroutines. One loop owns the replica.
// Each iteration drains the pending input (ticks, client requests, RPCs, disk and network
// completions) and calls Flush once. This is group commit: the busier a server is, the more
// requests share an fsync and a message. Other goroutines write the log and
// work on snapshots, and the loop waits for none of them.
//
// The example shows how to replicate a state machine of your own.
package node

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// Config is what a node consists of. Zero durations and sizes mean the default.
type Config struct {
	Raft         raft.Config
	Log          Log
	Snapshots    Snapshots
	Restored     raft.Restored // what Log held at the start
	Transport    replica.Transport
	StateMachine replica.StateMachine // empty: Open restores its snapshot
	Logger       *slog.Logger         // default: none

	// TickInterval is the length of a tick. Default 10 ms, which with the defaults of
	// raft.Config gives heartbeats every 50 ms and election timeouts of 200 to 400 ms.
	// Open passes it to the StateMachine's SetTickInterval(time.Duration) method, if there is one.
	TickInterval time.Duration
	// ReadTimeout is how long a read waits for a leader. Default 2 s.
	ReadTimeout time.Duration
	// MaxRequests bounds the pending requests of clients; more get raft.ErrBusy. Default 4,096.
	MaxRequests int
	// SnapshotBytes is how much the log grows between snapshots; see replica.Config.
	SnapshotBytes int
}

func (c Config) withDefaults() Config {
	c.TickInterval = cmp.Or(c.TickInterval, 10*time.Millisecond)
	c.ReadTimeout = cmp.Or(c.ReadTimeout, 2*time.Second)
	c.MaxRequests = cmp.Or(c.MaxRequests, 4096)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Raft.Rand == nil {
		c.Raft.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	return c
}

// Node is one running server. Its methods may be called from any goroutine.
type Node struct {
	cfg       Config
	replica   *replica.Replica // only the loop uses it
	inbox     *mailbox
	logWriter *logWriter
	snapshots *snapshotWorker
	requests  atomic.Int64 // pending
	status    atomic.Pointer[Status]

	last            leadership // only the loop uses it; see trace
	loggedTransfers time.Time  // when the loop last did; see logTransfers
	loggedForged    time.Time
	leaderHeardAt   time.Time // see timedStatus
	stalledSince    time.Time
	lastAtTicks     [2]raft.Index // where the log ended at the last two ticks

	stop     chan struct{}
	stopOnce sync.Once
	stopped  chan struct{} // the loop has ended
	err      error         // why the node stopped by itself; read after stopped
	routines sync.WaitGroup
}

// Open restores the state machine from its snapshot and starts the node. The caller closes
// the Log, the Snapshots and the Transport after Close.
func Open(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Raft.Validate(); err != nil {
		return nil, err
	}
	if cfg.Log == nil || cfg.Snapshots == nil || cfg.Transport == nil || cfg.StateMachine == nil {
		return nil, errors.New("node: Log, Snapshots, Transport and StateMachine must be set")
	}
	if err := cfg.loadSnapshot(); err != nil {
		return nil, err
	}
	if sm, ok := cfg.StateMachine.(interface{ SetTickInterval(time.Duration) }); ok {
		sm.SetTickInterval(cfg.TickInterval)
	}
	n := &Node{cfg: cfg, inbox: newMailbox(), stop: make(chan struct{}), stopped: make(chan struct{})}
	n.logWriter = newLogWriter(cfg.Log, n.post, n.failed)
	n.snapshots = newSnapshotWorker(cfg.Snapshots, n.post, cfg.Logger)
	core := cfg.Raft
	core.Tracer = n.trace
	n.replica = replica.New(replica.Config{
		Raft:             core,
		Disk:             n.logWriter,
		Snapshots:        n.snapshots,
		Transport:        loopTransport{cfg.Transport, n.post},
		StateMachine:     cfg.StateMachine,
		ReadTimeoutTicks: int(cfg.ReadTimeout / cfg.TickInterval),
		MaxReads:         cfg.MaxRequests,
		SnapshotBytes:    cfg.SnapshotBytes,
		Failed:           n.failed,
		Forged:           n.logForged,
	}, cfg.Restored)
	n.publish()
	n.routines.Go(n.logWriter.run)
	n.snapshots.start(&n.routines)
	n.routines.Go(n.loop)
	return n, nil
}

// loadSnapshot restores the state machine: the log continues where the snapshot ends.
func (c Config) loadSnapshot() error {
	if c.Restored.Snapshot.Index == 0 {
		return nil
	}
	begin := time.Now()
	var install func()
	err := c.Snapshots.Load(c.Restored.Snapshot, func(state io.Reader) (err error) {
		install, err = c.StateMachine.Restore(state)
		return err
	})
	if err != nil {
		return err
	}
	install()
	logSnapshot(c.Logger, "loaded", c.Restored.Snapshot, begin)
	return nil
}

// post gives the loop something to do. A node that has stopped drops it.
func (n *Node) post(input func()) { n.inbox.put(input) }

func (n *Node) loop() {
	ticker := time.NewTicker(n.cfg.TickInterval)
	defer ticker.Stop()
	var inputs []func()
	for {
		ticked := false
		select {
		case <-n.stop:
			n.finish()
			return
		case <-ticker.C:
			n.replica.Tick()
			ticked = true
		case <-n.inbox.wake:
			runtime.Gosched() // other goroutines add their inputs to this batch
		}
		inputs = n.inbox.take(inputs)
		for _, input := range inputs {
			input()
		}
		n.announceCommit(ticked)
		n.replica.Flush()
		n.publish()
		now := n.status.Load()
		n.logWriter.schedule(now.State == raft.Leader && !ticked, now.CommitIndex)
		if n.replica.Raft().MoreToApply() {
			n.post(func() {}) // the next round applies more, after the inputs that wait
		}
	}
}

// idleEntries is the number of entries per tick up to which a leader counts as idle.
const idleEntries = 6

// announceCommit tells followers of a commit at once if the leader is idle, because their watchers would wait
// for up to a tick. Under load the next entries carry the news soon, and extra messages would cost throughput.
func (n *Node) announceCommit(ticked bool) {
	core := n.replica.Raft()
	last, _ := core.LastEntry()
	if ticked {
		n.lastAtTicks = [2]raft.Index{n.lastAtTicks[1], last}
	}
	if last <= n.lastAtTicks[0]+2*idleEntries {
		core.AnnounceCommit()
	}
}

// finish answers all pending requests and ends the other goroutines.
func (n *Node) finish() {
	n.replica.Close()
	for _, input := range n.inbox.close() {
		input() // the closed replica refuses it
	}
	close(n.logWriter.stop)
	n.snapshots.stop(errStopping)
	close(n.stopped)
}

// failed stops the node, as replica.Config.Failed demands. It runs on the loop.
func (n *Node) failed(err error) {
	n.stopOnce.Do(func() {
		n.err = err
		why := "cannot write the log: this node is stopping"
		if errors.Is(err, raft.ErrNewerVersion) {
			why = "stopping this node to avoid serving stale data"
		}
		n.cfg.Logger.Error(why, "err", err)
		close(n.stop)
	})
}

// Done is closed when the node has stopped, by itself or by Close.
func (n *Node) Done() <-chan struct{} { return n.stopped }

// Close stops the node, answers all pending requests, and returns when the node's goroutines
// have ended. Its error is why the node stopped by itself, if it did.
func (n *Node) Close() error {
	n.stopOnce.Do(func() { close(n.stop) })
	<-n.stopped
	n.routines.Wait()
	return n.err
}
