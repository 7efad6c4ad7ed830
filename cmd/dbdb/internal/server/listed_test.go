package server_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"

	"github.com/stretchr/testify/assert"
)

// This file tests how a node with data treats the addresses in its --peers and --join.

// listsAnotherCluster is part of the message of a node that has halted for a listed node.
const listsAnotherCluster = "which serves another cluster, or is about to"

// restoredEverywhere returns three stopped nodes that were each restored from the same backup.
func restoredEverywhere(m *apptest.Machine) []*apptest.Node {
	nodes := m.NewNodes(3)
	for _, n := range nodes {
		n.RestoreFrom(apptest.WholeBackup)
	}
	return nodes
}

func TestOnlyTheFirstOfThreeRestoredNodesServes(t *testing.T) {
	for name, pause := range map[string]time.Duration{"while it listens": 700 * time.Millisecond, "once it serves": apptest.LongAfter} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				nodes := restoredEverywhere(m)

				for _, n := range nodes {
					n.Start(apptest.PeersFlag(nodes...))
					time.Sleep(pause)
				}

				apptest.CheckServing(t, nodes[0].AwaitReady())
				nodes[1].AwaitHalt(listsAnotherCluster)
				nodes[2].AwaitHalt(listsAnotherCluster)
			})
		})
	}
}

func TestRestoredNodesThatStartTogetherSeeEachOther(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := restoredEverywhere(m)

		apptest.StartAll(nodes, apptest.PeersFlag(nodes...))

		time.Sleep(apptest.LongAfter)
		var running []string
		for _, n := range nodes {
			if n.Status().Halted == "" {
				running = append(running, n.Name)
			}
		}
		assert.LessOrEqual(t, len(running), 1, running)
	})
}

func TestHaltForAListedNodeEndsWithARestart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := restoredEverywhere(m)
		first := nodes[0].Start().AwaitReady()
		second := nodes[1].Start("--join", first.Addr())
		second.RequireFirstWriteFails()
		apptest.ShutDownAll(first, second)

		second.Start("--join", first.Addr())

		apptest.CheckServing(t, second.AwaitReady())
	})
}

func TestOverruleLetsARestoredNodeServeBesideAListedNode(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := restoredEverywhere(m)
		first := nodes[0].Start().AwaitReady()

		second := nodes[1].Start("--join", first.Addr(), first.OverruleFlag())

		apptest.CheckServing(t, second.AwaitReady())
	})
}

func TestRestoredNodeServesBesideALoneOldNode(t *testing.T) {
	for _, flag := range []string{"--join", "--peers"} {
		t.Run(flag, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1, node2, node3 := m.ServingTrio()
				backup := node1.OutputOf("export")
				apptest.ShutDownAll(node1, node2, node3)
				apptest.LoseData(node2, node3)
				node1.Start()

				node2.RestoreFrom(backup).Start(flag, node1.Addr()).AwaitReady()
				time.Sleep(apptest.LongAfter)
				node2.ShutDown()
				node2.Start(flag, node1.Addr()).AwaitReady()

				time.Sleep(apptest.LongAfter)
				node2.RequireX("node1")
			})
		})
	}
}

func TestDrillWithThePeersOfProductionHaltsOnlyItself(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		drill := m.NewNode("node3").RestoreFrom(node1.OutputOf("export"))

		drill.Start(apptest.PeersFlag(node1, node2, node3)).RequireFirstWriteFails()

		drill.AwaitHalt(listsAnotherCluster)
		apptest.CheckServing(t, node1, node2, node3)
	})
}

// The second node has no flag that lists the first.
func TestRestoredNodeRaisesTheAlarmWhenItsJoinBeginsToServe(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := restoredEverywhere(m)
		first := nodes[1].Start("--join", nodes[0].Addr()).AwaitReady()

		nodes[0].Start("--bootstrap")

		first.AwaitSummary("Split brain")
	})
}

// stranger is another program, which counts the requests and the tokens that it receives.
type stranger struct{ requests, tokens atomic.Int32 }

func serveStranger(m *apptest.Machine, addr string) *stranger {
	s := &stranger{}
	server := m.Serve(addr, func(_ http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if r.Header.Get("Authorization") != "" {
			s.tokens.Add(1)
		}
	})
	m.T.Cleanup(func() { server.Close() })
	return s
}

func TestEmptyNodeSendsNoTokenToAnotherProgram(t *testing.T) {
	for _, flag := range []string{"--join", "--peers"} {
		t.Run(flag, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				addr := m.FreeAddr()
				stranger := serveStranger(m, addr)

				m.NewNode("node1").Start(flag, addr, "--token-file", apptest.WriteKey(t))

				time.Sleep(apptest.LongAfter)
				assert.NotZero(t, stranger.requests.Load())
				assert.Zero(t, stranger.tokens.Load())
			})
		})
	}
}

func TestMemberSendsNoTokenToAProgramAtAFormerMembersAddress(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		tokens := "--token-file=" + apptest.WriteKey(t)
		nodes, peers := m.NewPeers()
		apptest.StartAll(nodes, peers, tokens)
		for _, n := range nodes {
			n.AwaitReady()
		}
		nodes[2].ShutDown()
		stranger := serveStranger(m, nodes[2].Addr())

		nodes[1].ShutDown()
		nodes[1].Start("--join", nodes[2].Addr(), tokens).AwaitReady()
		time.Sleep(apptest.LongAfter)

		assert.NotZero(t, stranger.requests.Load())
		assert.Zero(t, stranger.tokens.Load())
	})
}
