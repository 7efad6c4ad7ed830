// Command counter is a replicated counter: three processes, each with a disk, a port for Raft and one for
// HTTP. Copy it to begin a program of your own. The first argument says which of the servers this one is:
//
//	counter 1 2221/8221 2222/8222 2223/8223
//	counter 2 2221/8221 2222/8222 2223/8223
//	counter 3 2221/8221 2222/8222 2223/8223
//	curl -X POST localhost:8221/add
//	curl localhost:8222
//
// Only the leader accepts increments; followers respond with its name.
//
// Run all servers in one folder, because the first start there creates the data directories of all
// of them. A program for several machines must instead call createCluster in a step of its own, and
// move each directory to its machine. Otherwise each machine picks a different random name,
// and no cluster forms.
//
// Never start a server from an old copy of its directory. The server would have forgotten votes and
// acknowledgments, so the cluster could lose writes.
package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/raft/wal"
	"dbdb/rpc"
)

// counter is a state machine. Raft gives the one of each server the same commands.
type counter struct{ atomic.Int64 }

func (c *counter) Apply(_ raft.Index, _ []byte) []byte { return fmt.Append(nil, c.Add(1)) }
func (c *counter) Snapshot() io.WriterTo               { return strings.NewReader(fmt.Sprint(c.Load())) }
func (c *counter) Restore(r io.Reader) (install func(), err error) {
	var value int64
	_, err = fmt.Fscan(r, &value)
	return func() { c.Store(value) }, err
}

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: counter <number of this server> <Raft port>/<HTTP port> ...")
	}
	var members []raft.Member
	for k, ports := range os.Args[2:] {
		raftPort, httpPort, _ := strings.Cut(ports, "/")
		members = append(members, raft.Member{ID: raft.NodeID(fmt.Sprint("server", k+1)), RaftAddr: "localhost:" + raftPort, HTTPAddr: "localhost:" + httpPort})
	}
	number, err := strconv.Atoi(os.Args[1])
	if err != nil || number < 1 || number > len(members) {
		log.Fatalf("%s is not the number of a server", os.Args[1])
	}
	self := members[number-1]
	port, err := net.Listen("tcp", self.RaftAddr)
	if err != nil {
		log.Fatal(err)
	}
	if err := createClusterOnce(members); err != nil {
		log.Fatal(err)
	}
	serve := func(n *node.Node, c *counter) error { return serveHTTP(self.HTTPAddr, n, c) }
	log.Fatal(run(machine{disk: wal.OS{}, port: port}, self.ID, serve))
}

// createClusterOnce creates the cluster, unless the current folder has a data directory. That
// includes the directory of a server that is not listed, because its cluster may still be alive.
func createClusterOnce(members []raft.Member) error {
	lock, err := lockFolder()
	if err != nil {
		return err
	}
	defer lock.Close()
	identities, err := filepath.Glob("*/identity.json") // Each data directory has this file.
	if err != nil || len(identities) > 0 {
		return err
	}
	return createCluster(members)
}

// lockFolder makes servers that start at the same moment take turns.
func lockFolder() (io.Closer, error) {
	for {
		lock, err := wal.OS{}.Lock("counter.lock")
		if _, held := errors.AsType[*wal.LockedError](err); !held {
			return lock, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// createCluster creates the directories of all founders together. A single server must never do
// that for itself, because it cannot tell its first start from the loss of its data.
//
// The cluster's name is its cluster ID: servers reject the messages of a cluster with another name.
// The name is random, so that servers from two calls of createCluster never mix.
func createCluster(founders []raft.Member) error {
	cluster := rand.Text()
	for _, founder := range founders {
		if err := createDirectory(wal.OS{}, founder.ID, cluster, founders); err != nil {
			return err
		}
	}
	return nil
}

// createDirectory creates a server's data directory. A server that joins an existing cluster has no
// founders, and needs an ID that the cluster has never used.
func createDirectory(disk wal.FS, id raft.NodeID, cluster string, founders []raft.Member) error {
	if cluster == "" || len(cluster) > rpc.MaxClusterBytes {
		return fmt.Errorf("the cluster's name must have 1 to %d bytes", rpc.MaxClusterBytes)
	}
	dir, err := wal.Open(disk, string(id), wal.Options{Node: string(id)})
	if err != nil {
		return err
	}
	defer dir.Close()
	if dir.Identity().Cluster != "" {
		return fmt.Errorf("%s already belongs to a cluster", id)
	}
	if len(founders) > 0 {
		if err := dir.Log().Save(raft.Bootstrap(founders...)); err != nil {
			return err
		}
	}
	// The name is stored last, so a directory that has a name is complete.
	return dir.SetCluster(cluster, false)
}

// machine is a server's disk and network. The test replaces both with simulations.
type machine struct {
	disk wal.FS
	port net.Listener // for Raft
	rpc  rpc.Options
}

// run runs one server from its directory, until serve returns, or its disk or port fails.
func run(m machine, self raft.NodeID, serve func(*node.Node, *counter) error) error {
	dir, err := wal.Open(m.disk, string(self), wal.Options{Node: string(self)})
	if err != nil {
		return err
	}
	defer dir.Close()
	if dir.Identity().Cluster == "" {
		return fmt.Errorf("%s has no data of the cluster: its directory was lost, or was never completely created. "+
			"A majority of the other servers can go on without it. "+
			"To replace it, add code that lets a server join under a new ID, as main_test.go shows. "+
			"To begin anew at 0, stop all servers, and move all their directories out of this folder", self)
	}
	id := rpc.Identity{Cluster: dir.Identity().Cluster, Self: self}
	slog.Info("the server starts", "id", id.Self, "cluster", id.Cluster)
	peers := rpc.NewClient(id, m.rpc)
	defer peers.Close()
	var c counter
	n, err := node.Open(node.Config{
		Raft: raft.Config{ID: self}, StateMachine: &c, Transport: peers, Logger: slog.Default(),
		Log: dir.Log(), Snapshots: dir.Snapshots(), Restored: dir.Log().Restored(),
	})
	if err != nil {
		return err
	}
	defer n.Close()
	server := rpc.NewServer(id, n, slog.Default())
	defer server.Close()
	ended := make(chan error, 2)
	go func() { ended <- server.Serve(m.port) }()
	go func() { ended <- serve(n, &c) }()
	select {
	case err := <-ended:
		return err
	case <-n.Done(): // its disk failed
		return n.Close()
	}
}

func serveHTTP(addr string, n *node.Node, c *counter) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /add", func(w http.ResponseWriter, r *http.Request) {
		switch result, err := n.Apply(r.Context(), nil); {
		case errors.Is(err, raft.ErrNotLeader): // nothing was done
			http.Error(w, fmt.Sprintf("ask the leader: %q", n.Status().Leader), http.StatusMisdirectedRequest)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		default:
			fmt.Fprintf(w, "%s\n", result.Value)
		}
	})
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		if err := n.Read(r.Context()); err != nil { // it returns when this server has applied all that was acknowledged
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, c.Load())
	})
	return http.ListenAndServe(addr, mux)
}
