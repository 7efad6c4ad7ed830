package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/recovery"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/rpc"
	"dbdb/tests/simdisk"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests cover a new cluster while it is forming. Its founder, node1, has created it, but must reject
// writes until a majority of the nodes in --peers are voters. Otherwise, only a minority would store a write.
// Until enough nodes have joined, the founder withholds its log, so that none of these learners can lead. It
// records the unfinished formation in the file forming.json.

// formingCluster has nodes that find each other, but cannot reach any Raft port until they are admitted.
type formingCluster struct {
	testCluster
	founder  *dbdbtest.Node
	admitted *sync.Map // by name
}

// newForming starts size nodes, and returns once node1 has created the cluster. Only node1 is admitted.
func newForming(t *testing.T, size int, options ...dbdbtest.Option) formingCluster {
	admitted := &sync.Map{}
	firewall := func(cfg *server.Config) {
		dial := cfg.Dial
		cfg.JoinTimeout = time.Hour
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			_, ok := admitted.Load(cfg.NodeID)
			if !ok && strings.HasSuffix(addr, fmt.Sprint(":", cfg.RaftPort)) {
				return nil, os.ErrPermission
			}
			return dial(ctx, addr)
		}
	}
	c := formingCluster{testCluster: newUnstarted(t, size, append(options, firewall)...), admitted: admitted}
	c.founder = c.Nodes[0]
	c.admitFirst(1)

	for _, n := range c.Nodes {
		n.Start()
	}
	testkit.Eventually(t, "node1 leads", func() bool { return c.founder.Status().State == "leader" })
	return c
}

// admitFirst lets the first count nodes, including the founder, connect to Raft ports and therefore join.
func (c formingCluster) admitFirst(count int) {
	for _, n := range c.Nodes[:count] {
		c.admitted.Store(n.Name, true)
	}
}

func (c formingCluster) awaitMembers(count int) {
	testkit.Eventually(c.t, fmt.Sprint(count, " members"), func() bool { return len(c.founder.Status().Members) == count })
}

func (c formingCluster) requireNoWrites(nodes ...*dbdbtest.Node) {
	c.t.Helper()
	for _, n := range nodes {
		c.requireResponse(n, "PUT", "/v1/kv/x", http.StatusServiceUnavailable, "")
	}
}

// voters returns the number of voters in n's configuration.
func voters(n *dbdbtest.Node) (count int) {
	for _, m := range n.Status().Members {
		if m.Role == "voter" {
			count++
		}
	}
	return count
}

// Each node has a different cluster key, so no node can join the founder.
func TestFounderSaysWhoIsMissingAndWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Buffer
		c := newUnstarted(t, 3, func(cfg *server.Config) {
			file := filepath.Join(t.TempDir(), "key")
			require.NoError(t, os.WriteFile(file, []byte(rpc.NewSecret()+"\n"), 0o600))
			var err error
			cfg.ClusterKey, err = rpc.OpenKey(file)
			require.NoError(t, err)
			cfg.Logger = slog.New(slog.DiscardHandler)
			if cfg.NodeID == "node1" {
				cfg.Logger = log.Logger()
			}
		})

		for _, n := range c.Nodes {
			n.Start()
		}
		time.Sleep(5 * time.Second)
		c.Nodes[2].Stop()
		time.Sleep(time.Second)

		want := "node1 accepts no writes until 2 of the 3 nodes in --peers are voters. Missing: " +
			c.Nodes[1].Addr + ` \(not joined: .*different cluster key.*\); ` +
			c.Nodes[2].Addr + ` \(unreachable, and last reported: .*different cluster key`
		assert.Regexp(t, want, log.String())

		_, report := c.call(c.Nodes[0], "GET", "/v1/cluster")
		assert.Regexp(t, `^\{"summary":\{"text":"The cluster has not formed: `+want+`[^"]*","level":"bad"`, report)
		c.requireResponse(c.Nodes[0], "PUT", "/v1/kv/x?ttl=5", http.StatusServiceUnavailable, "accepts no writes")
		c.requireResponse(c.Nodes[0], "GET", "/readyz", http.StatusServiceUnavailable, "accepts no writes")
	})
}

func TestMissingNodesAreGroupedByReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 3)
		time.Sleep(5 * time.Second)

		assert.Contains(t, c.founder.Status().Forming, "Missing: "+c.Nodes[1].Addr+", "+c.Nodes[2].Addr+" (not joined: ")
	})
}

func TestMetricsShowThatALeadingFounderIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 3)
		c.awaitResponse(c.founder, "GET", "/metrics", http.StatusOK, "\ndbdb_has_leader 1\n")
		c.requireResponse(c.founder, "GET", "/metrics", http.StatusOK, "\ndbdb_ready 0\n")
	})
}

func TestLearnerLogsAnUnchangedReasonOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Buffer
		c := newForming(t, 4, func(cfg *server.Config) {
			if cfg.NodeID == "node2" {
				cfg.Logger = log.Logger()
			}
		})
		c.admitFirst(2)
		c.awaitMembers(2)
		c.Nodes[2].Stop()
		c.Nodes[3].Stop()
		time.Sleep(10 * time.Second)

		before := log.String()
		require.Contains(t, before, "accepts no writes")
		time.Sleep(10 * time.Second)
		assert.Equal(t, before, log.String())
	})
}

func TestLearnerRefersNoNodeToALostFounder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 4)
		c.admitFirst(2)
		c.awaitMembers(2)
		time.Sleep(2 * time.Second)

		c.founder.Stop()
		c.awaitResponse(c.Nodes[1], "GET", "/join", http.StatusServiceUnavailable, "delete the data directory of node2")

		c.founder.Start()
		c.awaitResponse(c.Nodes[1], "GET", "/join", http.StatusOK, "node1")
	})
}

func TestNodesWithEqualNamesAreToldSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUnstarted(t, 2, func(cfg *server.Config) { cfg.NodeID = "node" })

		for _, n := range c.Nodes {
			n.Start()
		}
		time.Sleep(time.Second)

		for _, n := range c.Nodes {
			c.requireResponse(n, "PUT", "/v1/kv/x", http.StatusServiceUnavailable, "give each node its own --node-id")
		}
	})
}

const slowRoundTrip = 600 * time.Millisecond

// distantConn adds a round trip to each request.
type distantConn struct{ net.Conn }

func (c distantConn) Write(p []byte) (int, error) {
	time.Sleep(slowRoundTrip)
	return c.Conn.Write(p)
}

// The founder's probe takes one round trip over HTTP, and with a cluster key three more at the Raft port.
func TestClusterFormsAlthoughConnectionsOpenSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUnstarted(t, 5, func(cfg *server.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if strings.HasSuffix(addr, fmt.Sprint(":", cfg.RaftPort)) {
					time.Sleep(3 * slowRoundTrip)
					return dial(ctx, addr)
				}
				conn, err := dial(ctx, addr)
				if err != nil {
					return nil, err
				}
				return distantConn{conn}, nil
			}
		})

		for _, n := range c.Nodes {
			n.Start()
		}
		time.Sleep(time.Minute)

		assert.Equal(t, 5, voters(c.Nodes[0]))
	})
}

func TestWritesBeginWithAMajorityOfTheList(t *testing.T) {
	for _, tc := range []struct{ size, majority int }{
		{size: 2, majority: 2},
		{size: 3, majority: 2},
		{size: 4, majority: 3},
		{size: 7, majority: 4},
	} {
		size, majority := tc.size, tc.majority
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newForming(t, size)
				c.admitFirst(majority - 1)
				c.awaitMembers(majority - 1)
				time.Sleep(2 * time.Second)
				for _, n := range c.Nodes[:majority-1] {
					c.requireResponse(n, "PUT", "/v1/kv/x", http.StatusServiceUnavailable, "node1 accepts no writes")
				}

				c.admitFirst(majority)
				c.awaitResponse(c.Nodes[1], "PUT", "/v1/kv/x", http.StatusNoContent, "")
				assert.Equal(t, majority, voters(c.founder))
			})
		})
	}
}

func TestNoOtherNodeLeadsAFormingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 6)
		c.admitFirst(3)
		c.awaitMembers(3)
		time.Sleep(time.Second)

		c.requireResponse(c.founder, "POST", "/v1/leader/transfer?to=node2", http.StatusConflict, "not_a_voter")
		c.requireResponse(c.founder, "DELETE", "/v1/members/node1", http.StatusConflict, "last_voter")

		c.founder.Stop()
		c.requireNoWrites(c.Nodes[1:3]...)

		c.founder.Start()
		c.requireNoWrites(c.Nodes[:3]...)
	})
}

func TestUnlistedNodeDoesNotCompleteTheMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 3)
		outsider := newUnstarted(t, 1, func(cfg *server.Config) {
			cfg.NodeID = "outsider"
			cfg.Peers = nil
			cfg.Join = []string{c.founder.Addr}
		}).Nodes[0]

		outsider.Start()
		c.awaitMembers(2)
		c.requireNoWrites(c.founder)
		c.requireResponse(outsider, "PUT", "/v1/kv/x", http.StatusServiceUnavailable, "node1 accepts no writes")

		c.admitFirst(2)
		testkit.Eventually(t, "the outsider votes", func() bool { return voters(outsider) == 3 })
	})
}

// A node with --join tells the founder its ID only when it asks to join.
func TestListedNodesWithJoinCompleteTheMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 5, func(cfg *server.Config) {
			if cfg.NodeID != "node1" {
				cfg.Join = cfg.Peers[:1]
				cfg.Peers = nil
			}
		})
		c.admitFirst(2)
		c.awaitMembers(2)
		c.requireNoWrites(c.founder)

		c.admitFirst(3)
		c.awaitResponse(c.founder, "PUT", "/v1/kv/x", http.StatusNoContent, "")
	})
}

// A wiped node gets a new ID, which the founder did not see when it created the cluster.
func TestListedNodesMayBeWipedBeforeTheyJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newForming(t, 3)
		for _, n := range c.Nodes[1:] {
			n.Stop()
			require.NoError(t, os.RemoveAll(n.Dir))
			n.Start()
		}

		c.admitFirst(3)
		c.awaitResponse(c.founder, "PUT", "/v1/kv/x", http.StatusNoContent, "")
	})
}

func TestFormationSurvivesARestartWithoutPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cfg server.Config
		c := newForming(t, 3, saveConfig("node1", &cfg))

		c.founder.Stop()
		cfg.Peers = nil
		stop := start(t, cfg)
		defer stop()
		c.awaitResponse(c.founder, "PUT", "/v1/kv/x", http.StatusServiceUnavailable, "accepts no writes")

		c.admitFirst(2)
		c.awaitResponse(c.founder, "PUT", "/v1/kv/x", http.StatusNoContent, "")
	})
}

// A cluster that has formed and then shrinks to its founder must not wait for --peers again, even after a restart.
func TestFormationEndsForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(cfg *server.Config) { cfg.SnapshotBytes = 64 })
		for _, n := range c.Nodes[1:] {
			c.requireResponse(c.Nodes[0], "DELETE", "/v1/members/"+n.Name, http.StatusOK, "")
			n.Stop()
		}

		c.Nodes[0].Start()
		c.requireResponse(c.Nodes[0], "PUT", "/v1/kv/x", http.StatusNoContent, "")
		assert.NoFileExists(t, filepath.Join(c.Nodes[0].Dir, "forming.json"))
	})
}

func TestRecoverEndsTheFormation(t *testing.T) {
	for _, members := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newForming(t, 5)
			c.admitFirst(members)
			c.awaitMembers(members)

			for _, n := range c.Nodes {
				n.Stop()
			}
			cfg := recovery.Config{DataDir: c.founder.Dir, Confirmed: true, Client: c.sender, Out: t.Output()}

			err := recovery.Recover(t.Context(), cfg)

			require.NoError(t, err)
			assert.NoFileExists(t, filepath.Join(c.founder.Dir, "forming.json"))

			c.founder.Start()
			c.requireResponse(c.founder, "PUT", "/v1/kv/x", http.StatusNoContent, "")
		})
	}
}

// Nodes lose power while the cluster forms, and so may forget entries that they have already sent.
func TestNoMinorityLeadsUnderPowerFailures(t *testing.T) {
	for seed := range *seeds / 2 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(uint64(seed), 1))
				size := 3 + 2*(seed%3) // 3, 5 or 7
				var disks []*simdisk.Device
				var configs []*server.Config
				c := newUnstarted(t, size, func(cfg *server.Config) {
					diskRandom := rand.New(rand.NewPCG(random.Uint64(), 0))
					disks = append(disks, simdisk.NewDevice(diskRandom, 10*time.Millisecond))
					cfg.SnapshotBytes = 64 << 10 // for small WAL segments
					configs = append(configs, cfg)
				})
				cutPower := make([]func(), size)
				for k := range size {
					cutPower[k] = runUntilPowerFails(t, *configs[k], disks[k])
					defer func() { cutPower[k]() }()
				}

				for range 12 {
					for range random.IntN(30) {
						time.Sleep(5 * time.Millisecond)
						requireNoMinorityServes(t, c.Nodes)
					}
					// More than half of the failures hit the founder, at index 0.
					k := random.IntN(2) * random.IntN(size)
					cutPower[k]()
					cutPower[k] = runUntilPowerFails(t, *configs[k], disks[k])
				}

				testkit.Eventually(t, "all nodes vote", func() bool {
					requireNoMinorityServes(t, c.Nodes)
					return voters(c.Nodes[0]) == size
				})
				c.awaitResponse(c.Nodes[0], "PUT", "/v1/kv/x", http.StatusNoContent, "")
			})
		})
	}
}

// runUntilPowerFails runs a node, and returns a function that cuts its power.
func runUntilPowerFails(t *testing.T, cfg server.Config, disk *simdisk.Device) (cut func()) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cfg.FS = disk.Mount()
	var running sync.WaitGroup
	running.Go(func() { _ = server.Run(ctx, cfg) }) // Run's error is expected, because the disk loses power.
	return func() {
		disk.Crash(simdisk.LoseUnsynced)
		cancel(server.ErrAbort)
		running.Wait()
	}
}

// requireNoMinorityServes fails if a leader accepts writes before a majority of the nodes are voters.
func requireNoMinorityServes(t *testing.T, nodes []*dbdbtest.Node) {
	for _, n := range nodes {
		st := n.Status()
		if st.State == "leader" && st.Forming == "" {
			require.Greater(t, voters(n), len(nodes)/2, "%s accepts writes before a majority are voters", n.Name)
		}
	}
}

// The nodes bind to 0.0.0.0, and --peers lists them as node1-host, node2-host and node3-host. The test
// translates both kinds of address for the simulated network.
func TestNodeBoundToAllAddressesAdvertisesItsListedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts := map[string]string{} // the addresses of the names in the list
		c := newUnstarted(t, 3, func(cfg *server.Config) {
			host, listen, dial := cfg.Bind, cfg.Listen, cfg.Dial
			hosts[cfg.NodeID+"-host"] = host
			cfg.Bind = "0.0.0.0"
			cfg.Peers = nil
			for k := range 3 {
				cfg.Peers = append(cfg.Peers, fmt.Sprintf("node%d-host:%d", k+1, cfg.HTTPPort))
			}
			cfg.Listen = func(addr string) (net.Listener, error) {
				return listen(strings.Replace(addr, "0.0.0.0", host, 1))
			}
			cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				name, _, _ := net.SplitHostPort(addr)
				return dial(ctx, strings.Replace(addr, name, hosts[name], 1))
			}
		})

		for range 2 { // the second time, the nodes restart
			for _, n := range slices.Backward(c.Nodes) {
				n.Start()
			}
			time.Sleep(3 * time.Second)
			require.Equal(t, 3, voters(c.Nodes[0]))
			for _, m := range c.Nodes[0].Status().Members {
				assert.True(t, strings.HasPrefix(m.RaftAddr, m.Name+"-host:"), m.RaftAddr)
			}
		}
	})
}
