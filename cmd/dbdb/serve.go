package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"dbdb/httpapi"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/kvstore/cluster/history"
	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/raft/wal"
	"dbdb/rpc"
)

// Bounds of stopping after a signal.
const (
	handOverGrace = 2 * time.Second // for another server to take over the leadership: see raft.TransferLeadership
	shutdownGrace = 5 * time.Second // for requests in flight
)

// process is one node from its start to its end.
type process struct {
	o         options
	log       *slog.Logger
	raftPort  net.Listener
	store     *kvstore.Store
	backend   *backend
	api       *httpapi.Server
	clients   int  // see maxClients
	restarted bool // the node belonged to a cluster before this process started
	identity  func() wal.Identity
}

// serve runs a node until ctx ends, which is a clean stop and returns nil. It opens both
// ports first, so that a port in use leaves no trace. Then it serves HTTP, so that an
// operator can ask what the node waits for, and then it opens the data directory.
func serve(ctx context.Context, o options, log *slog.Logger) error {
	raftPort, httpPort, err := listen(o)
	if err != nil {
		return err
	}
	defer raftPort.Close() // rpc closes it too, once it is served
	memory := history.New(o.nodeID)
	log = slog.New(memory.Log(log.Handler()))
	p := &process{o: o, log: log.With("node", o.nodeID), raftPort: raftPort, store: kvstore.New(), backend: newBackend(o.nodeID)}
	if p.clients, err = maxClients(); err != nil {
		return err
	}
	api := httpapi.Options{
		Backend: p.backend, Store: p.store, Logger: p.log, History: memory, Hosts: []string{o.bind, o.advertiseHost}, PageHosts: o.pageHosts,
		MaxConnections: p.clients,
	}
	files := map[string]func() error{}
	if o.key != nil {
		files["--cluster-key"] = o.key.Read
	}
	if o.access.Tokens != nil {
		api.Accepts, files["--token-file"] = o.access.Tokens.Accepts, o.access.Tokens.Read
	}
	if o.certificate != nil {
		httpPort, api.HTTPS, files["--tls-cert"] = o.certificate.listen(httpPort), true, o.certificate.read
	}
	p.api = httpapi.New(api)
	ctx = o.access.In(ctx)
	p.logStart()

	go reread(ctx, p.log, files)

	// The first that fails ends the others' context, and its error is the reason.
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := p.api.Serve(httpPort); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("the HTTP server failed: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		defer p.stopHTTP()
		if err := p.run(ctx); !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	})
	return g.Wait()
}

// logStart prints the node's addresses, and what to type next.
func (p *process) logStart() {
	for _, name := range p.o.unknownEnv {
		p.log.Warn("unknown environment variable", "name", name)
	}
	if len(p.o.serviceEnv) > 0 {
		p.log.Warn(p.o.ignoredEnv())
	}
	if p.o.key == nil && !cluster.IsLoopback(p.o.bind) {
		p.log.Warn("anyone who reaches the Raft port can destroy the cluster, unless its nodes share a key: " +
			`run "dbdb key > cluster.key", copy the file to all nodes, and start them with --cluster-key cluster.key`)
	}
	next := os.Args[0] + " status --http " + p.ownAddress() + p.o.forClients
	if data, _ := os.ReadDir(p.o.dataDir); p.o.bootstrap && len(p.o.peers) == 0 && len(data) == 0 { // it never ran
		host, _ := advertised(p.o, "")
		next = fmt.Sprintf("%s --node-id %s --raft-port %d --http-port %d --join %s%s", os.Args[0], nextName(p.o.nodeID),
			p.o.raftPort+1, p.o.httpPort+1, hostPort(host, p.o.httpPort), p.o.shared)
		if !cluster.IsLoopback(p.o.bind) {
			next += " --bind 0.0.0.0"
		}
	}
	p.log.Info(p.o.nodeID+" starts", "start", true, "http", hostPort(p.o.bind, p.o.httpPort), "raft", hostPort(p.o.bind, p.o.raftPort),
		"data", p.o.dataDir, "next", next)
}

// nextName suggests a name for the next node: node2 after node1.
func nextName(name string) string {
	base := strings.TrimRight(name, "0123456789")
	number, _ := strconv.Atoi(name[len(base):])
	return fmt.Sprintf("%s%d", base, max(number+1, 2))
}

// run opens the data directory, makes this node a member of a cluster, and serves.
func (p *process) run(ctx context.Context) (err error) {
	dir, err := wal.Open(wal.OS{}, p.o.dataDir, wal.Options{Node: p.o.nodeID})
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := dir.Close(); err == nil {
			err = closeErr // after another error it only repeats that one
		}
	}()
	p.identity = dir.Identity
	if r := dir.Repaired(); r != nil {
		p.log.Warn("removed an incomplete write from the end of the log; it was never acknowledged", "repair", fmt.Sprint(*r))
	}
	p.restarted = dir.Identity().Cluster != "" && !dir.Identity().Founding
	restored, err := p.enter(ctx, dir)
	if err != nil {
		return err
	}
	if err := p.refuseDuplicate(ctx, dir.Identity(), configurationOf(restored)); err != nil {
		return err
	}
	if restored.Snapshot.Index != 0 {
		p.backend.waitFor(p.o.nodeID + " is loading its snapshot")
	}
	m, err := p.open(dir, restored)
	if err != nil {
		return err
	}
	if p.restarted {
		p.logRestart(m.cluster, dir.Identity().NodeID(), restored)
	}
	return p.serveMember(ctx, dir, m)
}

// open starts the Raft node.
func (p *process) open(dir *wal.Dir, restored raft.Restored) (*membership, error) {
	id := dir.Identity()
	peers := rpc.NewClient(rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}, rpc.Options{Logger: p.log, Advertise: p.raftAddress, Key: p.o.key, ClusterVersion: p.backend.clusterVersion})
	n, err := node.Open(node.Config{
		Raft:         raft.Config{ID: id.NodeID()},
		Log:          timedLog{dir.Log(), p.api.Synced},
		Snapshots:    dir.Snapshots(),
		Restored:     restored,
		Transport:    peers,
		StateMachine: p.store,
		Logger:       p.log,
	})
	if err != nil {
		peers.Close()
		return nil, err
	}
	return &membership{id.Cluster, n, peers, p.o.key}, nil
}

// serveMember serves the other members and clients until ctx ends or something fails.
func (p *process) serveMember(ctx context.Context, dir *wal.Dir, m *membership) error {
	server := rpc.NewServer(rpc.Identity{Cluster: m.cluster, Self: dir.Identity().NodeID()}, m.node, p.log)
	server.OnRival = func(cluster string, leader raft.NodeID) { p.yieldTo(cluster, leader, m.node.Status().Configuration) }
	server.OnAddress = m.peers.Moved
	server.OnRequest = p.api.ClientRequest
	server.Key = p.o.key
	server.ClusterVersion = p.backend.clusterVersion
	server.MaxConnections = min(server.MaxConnections, p.clients/2)
	p.backend.member.Store(m)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := server.Serve(p.raftPort); err != nil {
			return fmt.Errorf("the Raft server failed: %w", err)
		}
		return nil
	})
	g.Go(func() error { monitorQuorum(ctx, p.backend, p.log); return nil })
	g.Go(func() error { p.monitorPeers(ctx, m.cluster); return nil })
	g.Go(func() error { p.api.Observe(ctx); return nil })
	g.Go(func() error { tuneGC(ctx); return nil })
	g.Go(func() error { return p.keepAddress(ctx, p.backend) })
	g.Go(func() error { return p.watchRemoval(ctx, p.backend) })
	g.Go(func() error { return p.stop(ctx, server, m) })
	return g.Wait()
}

// stop waits until ctx ends or the node fails, and then stops everything in the opposite
// order of the start. It returns the node's error.
func (p *process) stop(ctx context.Context, server *rpc.Server, m *membership) error {
	select {
	case <-ctx.Done():
		p.log.Info(p.o.nodeID + " stops")
		if context.Cause(ctx) != context.Canceled { // something failed: no operator waits for load balancers
			p.o.stopDelay = 0
		}
		p.drain(p.backend)
	case <-m.node.Done():
		p.stopHTTP()
	}
	server.Close()
	err := m.node.Close()
	m.peers.Close()
	return err
}

// drain stops serving clients without an error for any of them. First the node reports that
// it is not ready, and gives load balancers time to notice and to send no new clients. Then another
// server takes over the leadership, while this one still accepts writes and forwards them. At last it
// finishes the requests in flight.
func (p *process) drain(b cluster.Backend) {
	p.api.AnnounceStop()
	if p.o.stopDelay > 0 {
		p.log.Info("draining: /readyz returns 503, but requests are still served", "for", p.o.stopDelay)
		time.Sleep(p.o.stopDelay)
	}
	p.api.Drain()
	handOver(b, p.log)
	p.stopHTTP()
}

// handOver transfers the leadership, if this server leads and there is another voter.
// Without a transfer, writes would pause for an election timeout.
func handOver(b cluster.Backend, log *slog.Logger) {
	info := b.Info()
	if info.State != raft.Leader || info.Configuration.Voters() == 1 && info.Configuration.IsVoter(info.ID) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), handOverGrace)
	defer cancel()
	if err := b.Node().TransferLeadership(ctx, ""); err != nil {
		log.Warn("leadership transfer failed; the remaining nodes will elect a leader", "err", err)
	}
}

// stopHTTP may be called twice.
func (p *process) stopHTTP() {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownGrace)
	defer cancel()
	if err := p.api.Shutdown(ctx); err != nil && !errors.Is(err, http.ErrServerClosed) {
		p.log.Warn("HTTP did not stop cleanly", "err", err)
	}
}
