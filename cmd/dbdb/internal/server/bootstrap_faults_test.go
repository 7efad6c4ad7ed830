package server_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/recovery"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft/wal"

	"github.com/stretchr/testify/require"
)

var seeds = flag.Int("seeds", 12, "number of bootstrap runs")

// Empty nodes start amid random partitions, crashes and lost disks. There must never be two clusters, and all
// nodes must be in one cluster after the faults end. The seed determines the faults, but not the order in
// which goroutines run.
func TestBootstrapUnderFaults(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			defer t.Logf("go test ./cmd/dbdb/internal/server -seeds=%d -run 'BootstrapUnderFaults/^%d$'", seed+1, seed)
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(uint64(seed), 0))
				size := 3 + 2*random.IntN(2) // 3 or 5
				// Four consecutive seeds cover every combination of wiped disks and --bootstrap.
				wipes := seed%2 == 1
				bootstrapFlag := func(cfg *server.Config) { cfg.Bootstrap = seed%4 < 2 }
				r := newBootstrapRun(t, size, delayDNS(random), bootstrapFlag)

				r.injectFaults(random, wipes)
				r.Heal()
				for _, n := range r.Nodes {
					if isStopped(n) {
						n.Start()
					}
				}

				r.awaitOneCluster()
			})
		})
	}
}

func isStopped(n *dbdbtest.Node) bool { return n.Status().Name == "" }

// delayDNS makes each node's name lookups fail for a while, including that of its own name.
func delayDNS(random *rand.Rand) dbdbtest.Option {
	return func(cfg *server.Config) {
		dial := cfg.Dial
		resolvesAt := time.Now().Add(time.Duration(random.IntN(800)) * time.Millisecond)
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if time.Now().Before(resolvesAt) {
				// A lookup must take time, or a retry loop could keep the virtual clock from advancing.
				time.Sleep(time.Millisecond)
				return nil, &net.DNSError{Err: "no such host", Name: addr, IsNotFound: true}
			}
			return dial(ctx, addr)
		}
	}
}

// bootstrapRun tracks which cluster each node has joined, to detect split brain.
type bootstrapRun struct {
	testCluster
	ids        map[*dbdbtest.Node]string // the cluster on each disk, also while the node is stopped
	wiped      bool
	leaderSeen time.Time
}

func newBootstrapRun(t *testing.T, size int, options ...dbdbtest.Option) *bootstrapRun {
	return &bootstrapRun{testCluster: newUnstarted(t, size, options...), ids: map[*dbdbtest.Node]string{}}
}

// awaitOneCluster waits until all nodes are ready members of one cluster. If a node has lost its data, it
// repairs the cluster as an operator would.
func (r *bootstrapRun) awaitOneCluster() {
	begin := time.Now()
	r.leaderSeen = begin
	for !r.checkOneCluster() {
		require.Less(r.t, time.Since(begin), time.Minute, "the nodes do not form a cluster")
		if r.wiped {
			r.repair()
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// injectFaults starts, stops and partitions random nodes, and checks for split brain after each step. If
// wipes is set, it also deletes data directories.
func (r *bootstrapRun) injectFaults(random *rand.Rand, wipes bool) {
	for range 60 {
		n := r.Nodes[random.IntN(len(r.Nodes))]
		switch fault := random.IntN(20); {
		case fault < 2:
			r.Partition(n, r.Nodes[random.IntN(len(r.Nodes))])
		case fault < 7:
			r.Heal()
		case fault < 8:
			n.Stop()
		case fault < 10 && wipes:
			r.wipe(n)
			n.Start()
		case isStopped(n):
			n.Start()
		}
		time.Sleep(time.Duration(random.IntN(80)) * time.Millisecond)
		r.checkOneCluster()
	}
}

func (r *bootstrapRun) wipe(n *dbdbtest.Node) {
	n.Stop()
	require.NoError(r.t, os.RemoveAll(n.Dir))
	r.wiped = true
	delete(r.ids, n)
}

// checkOneCluster fails if two clusters exist, and reports whether all nodes are ready members of the same cluster.
func (r *bootstrapRun) checkOneCluster() (formed bool) {
	formed = true
	id := "" // the first cluster ID that any node has
	for _, n := range r.Nodes {
		st := n.Status()
		r.ids[n] = cmp.Or(st.Cluster, r.ids[n])
		id = cmp.Or(id, r.ids[n])
		require.Contains(r.t, []string{"", id}, r.ids[n], "split brain: %s is in a second cluster", n.Name)
		formed = formed && st.Ready && len(st.Members) == len(r.Nodes)
	}
	return formed
}

// repair removes the members that have lost their data. After five seconds without a leader, it instead
// recovers the node with the longest log, and wipes the other nodes.
func (r *bootstrapRun) repair() {
	for _, leader := range r.Nodes {
		if st := leader.Status(); st.State == "leader" {
			r.leaderSeen = time.Now()
			for _, m := range st.Members {
				if !r.hasDataOf(m.ID) { // a failed removal is retried in the next round
					r.call(leader, "DELETE", "/v1/members/"+m.ID)
				}
			}
		}
	}

	survivor := slices.MaxFunc(r.Nodes, func(a, b *dbdbtest.Node) int {
		return cmp.Compare(a.Status().LastIndex, b.Status().LastIndex)
	})
	if time.Since(r.leaderSeen) < 5*time.Second {
		return
	}
	for _, n := range r.Nodes {
		n.Stop()
		if n != survivor {
			r.wipe(n)
		}
	}
	cfg := recovery.Config{DataDir: survivor.Dir, Confirmed: true, Client: r.sender, Out: r.t.Output()}
	err := recovery.Recover(r.t.Context(), cfg)
	if errors.Is(err, server.ErrData) {
		r.wipe(survivor) // The survivor never received the log, so all data is lost.
	} else {
		require.NoError(r.t, err)
	}
	clear(r.ids)
	for _, n := range r.Nodes {
		n.Start()
	}
	r.wiped = false // one recovery must be enough
}

// hasDataOf reports whether any data directory belongs to the member with this ID. It reads the directories,
// because a node that is still joining reports no ID.
func (r *bootstrapRun) hasDataOf(id string) bool {
	return slices.ContainsFunc(r.Nodes, func(n *dbdbtest.Node) bool {
		var identity wal.Identity
		text, _ := os.ReadFile(filepath.Join(n.Dir, "identity.json"))
		return json.Unmarshal(text, &identity) == nil && string(identity.NodeID()) == id
	})
}

// In each case, lists[k] holds the indexes of the nodes in node k's --peers. A node that does not list itself
// gets --bootstrap.
func TestDifferingPeerListsFormOneCluster(t *testing.T) {
	for name, lists := range map[string][][]int{
		"star":              {{0, 2}, {1, 2}, {0, 1, 2}},
		"ring":              {{0, 1}, {1, 2}, {2, 0}},
		"one list is short": {{0, 1, 2}, {0, 1, 2}, {1, 2}},
		"only other nodes":  {{1, 2}, {0, 2}, {1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var configs []*server.Config
				r := newBootstrapRun(t, 3, func(cfg *server.Config) { configs = append(configs, cfg) })
				for k, cfg := range configs {
					cfg.Bootstrap = !slices.Contains(lists[k], k)
					cfg.Peers = nil
					for _, peer := range lists[k] {
						cfg.Peers = append(cfg.Peers, r.Nodes[peer].Addr)
					}
				}
				for _, n := range r.Nodes {
					n.Start()
				}

				r.awaitOneCluster()
			})
		})
	}
}
