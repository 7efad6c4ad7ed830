package main

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// This file tests how a node with data treats the addresses in its --peers and --join.

// listsAnotherCluster is part of the message of a node that has halted for a listed node.
const listsAnotherCluster = "which serves another cluster, or is about to"

// restoredEverywhere returns three stopped nodes that were each restored from the same backup.
func (m *machine) restoredEverywhere() []*testNode {
	nodes := m.newNodes(3)
	for _, n := range nodes {
		n.restoreFrom(wholeBackup)
	}
	return nodes
}

func TestOnlyTheFirstOfThreeRestoredNodesServes(t *testing.T) {
	for name, pause := range map[string]time.Duration{"while it listens": 700 * time.Millisecond, "once it serves": longAfter} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				nodes := m.restoredEverywhere()

				for _, n := range nodes {
					n.start(peersFlag(nodes...))
					time.Sleep(pause)
				}

				checkServing(t, nodes[0].awaitReady())
				nodes[1].awaitHalt(listsAnotherCluster)
				nodes[2].awaitHalt(listsAnotherCluster)
			})
		})
	}
}

func TestRestoredNodesThatStartTogetherSeeEachOther(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.restoredEverywhere()

		startAll(nodes, peersFlag(nodes...))

		time.Sleep(longAfter)
		var running []string
		for _, n := range nodes {
			if n.status().Halted == "" {
				running = append(running, n.name)
			}
		}
		assert.LessOrEqual(t, len(running), 1, running)
	})
}

func TestHaltForAListedNodeEndsWithARestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.restoredEverywhere()
		first := nodes[0].start().awaitReady()
		second := nodes[1].start("--join", first.addr())
		second.requireFirstWriteFails()
		shutDownAll(first, second)

		second.start("--join", first.addr())

		checkServing(t, second.awaitReady())
	})
}

func TestOverruleLetsARestoredNodeServeBesideAListedNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.restoredEverywhere()
		first := nodes[0].start().awaitReady()

		second := nodes[1].start("--join", first.addr(), first.overruleFlag())

		checkServing(t, second.awaitReady())
	})
}

func TestRestoredNodeServesBesideALoneOldNode(t *testing.T) {
	for _, flag := range []string{"--join", "--peers"} {
		t.Run(flag, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.servingTrio()
				backup := node1.outputOf("export")
				shutDownAll(node1, node2, node3)
				loseData(node2, node3)
				node1.start()

				node2.restoreFrom(backup).start(flag, node1.addr()).awaitReady()
				time.Sleep(longAfter)
				node2.shutDown()
				node2.start(flag, node1.addr()).awaitReady()

				time.Sleep(longAfter)
				node2.requireX("node1")
			})
		})
	}
}

func TestDrillWithThePeersOfProductionHaltsOnlyItself(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		drill := m.newNode("node3").restoreFrom(node1.outputOf("export"))

		drill.start(peersFlag(node1, node2, node3)).requireFirstWriteFails()

		drill.awaitHalt(listsAnotherCluster)
		checkServing(t, node1, node2, node3)
	})
}

// The second node has no flag that lists the first.
func TestRestoredNodeRaisesTheAlarmWhenItsJoinBeginsToServe(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.restoredEverywhere()
		first := nodes[1].start("--join", nodes[0].addr()).awaitReady()

		nodes[0].start("--bootstrap")

		first.awaitSummary("Split brain")
	})
}

// stranger is another program, which counts the requests and the tokens that it receives.
type stranger struct{ requests, tokens atomic.Int32 }

func (m *machine) serveStranger(addr string) *stranger {
	s := &stranger{}
	server := m.serve(addr, func(_ http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if r.Header.Get("Authorization") != "" {
			s.tokens.Add(1)
		}
	})
	m.t.Cleanup(func() { server.Close() })
	return s
}

func TestEmptyNodeSendsNoTokenToAnotherProgram(t *testing.T) {
	for _, flag := range []string{"--join", "--peers"} {
		t.Run(flag, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				addr := m.freeAddr()
				stranger := m.serveStranger(addr)

				m.newNode("node1").start(flag, addr, "--token-file", writeKey(t))

				time.Sleep(longAfter)
				assert.NotZero(t, stranger.requests.Load())
				assert.Zero(t, stranger.tokens.Load())
			})
		})
	}
}

func TestMemberSendsNoTokenToAProgramAtAFormerMembersAddress(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		tokens := "--token-file=" + writeKey(t)
		nodes, peers := m.newPeers()
		startAll(nodes, peers, tokens)
		for _, n := range nodes {
			n.awaitReady()
		}
		nodes[2].shutDown()
		stranger := m.serveStranger(nodes[2].addr())

		nodes[1].shutDown()
		nodes[1].start("--join", nodes[2].addr(), tokens).awaitReady()
		time.Sleep(longAfter)

		assert.NotZero(t, stranger.requests.Load())
		assert.Zero(t, stranger.tokens.Load())
	})
}
