package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that a copy of a member's data directory does not run as that member.

func TestOtherTokensDoNotHideTheRunningOriginal(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.stoppedPair()
		copied := node2.clone()
		startAll([]*testNode{node1, node2}, "--token-file", writeKey(t))
		node2.awaitReady()

		copied.start(node2.movedFlag(), "--token-file", writeKey(t))

		assert.Equal(t, exitData, copied.awaitExit())
		assert.Contains(t, copied.log.String(), "node2 is already running at "+node2.raftAddr())
	})
}

func TestMemberRefusesAnotherRaftPortWithoutMovedFrom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, node2 := m.stoppedPair()

		copied := node2.clone().start()

		copied.awaitFailure(exitData, "%s belongs to the member at %s, but the flags put this node at %s. "+
			"If the node has moved, add --moved-from %[2]s. If all nodes have moved, also list their new HTTP addresses in --peers. "+
			"If the directory is a copy, do not start it, "+
			"because it could take over the original's cluster: "+
			`save its keys with "dbdb export --data-dir %[1]s --to <file>". `+
			`"dbdb diff" compares that file with a cluster, and "dbdb import --copy" fills another cluster with it`,
			copied.dir, node2.raftAddr(), copied.raftAddr())
	})
}

func TestMemberRefusesAnotherExplicitHostWithoutMovedFrom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, node2 := m.stoppedPair()

		for _, flag := range []string{"--bind", "--advertise-host"} {
			node2.start(flag, otherHost.String())

			assert.Equal(t, exitData, node2.awaitExit(), flag)
			assert.Contains(t, node2.log.String(), "add --moved-from "+node2.raftAddr())
		}
	})
}

func TestFlagsThatKeepTheRaftAddressNeedNoMovedFrom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node2.httpPort = m.freePort()

		for _, flag := range []string{"--bind=127.0.0.1", "--advertise-host=LOCALHOST", "--bind=0.0.0.0"} {
			node2.shutDown()
			node2.start(flag).awaitReady()
			checkServing(t, node2, node1)
		}
	})
}

func TestLeftoverMovedFromDoesNotLetACopyRun(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.stoppedPair()
		node1.start()
		moved := node2.clone().start(node2.movedFlag())
		moved.awaitLog(addressUpdated)
		checkServing(t, moved)
		shutDownAll(node1, moved)

		copied := moved.clone().start(node2.movedFlag())

		assert.Equal(t, exitData, copied.awaitExit())
	})
}

// The copies run on another host, and bind to all its addresses on the originals' ports. So they start without
// --moved-from, and nothing but that flag tells them from nodes that have moved.
func TestCopiesThatListEachOtherElectALeaderOnlyWithMovedFrom(t *testing.T) {
	for name, hasFlag := range map[string]bool{"without the flag": false, "with the flag": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.newTrio()
				nodes := []*testNode{node1, node2, node3}
				shutDownAll(nodes...)
				staging := *m
				staging.listen = func(addr string) (net.Listener, error) {
					return m.listen(strings.Replace(addr, "0.0.0.0", otherHost.String(), 1))
				}
				peers := strings.ReplaceAll(peersFlag(nodes...), "localhost", otherHost.String())

				for _, n := range nodes {
					flags := []string{"--bind=0.0.0.0", peers}
					if hasFlag {
						flags = append(flags, n.movedFlag())
					}
					n.machine = &staging
					n.start(flags...)
				}

				time.Sleep(20 * time.Second)
				logs := node1.log.String() + node2.log.String() + node3.log.String()
				assert.Equal(t, hasFlag, strings.Contains(logs, "leads term"))
				assert.Empty(t, node1.code, "node1 must still run")
			})
		})
	}
}

func TestRecoverOfARunningNodesCopyAdvisesAnExport(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, node2 := m.newPair()
		copied := node2.clone()

		code, _, stderr := copied.runRecover("--yes")

		require.Equal(t, exitData, code)
		assert.Equal(t, "dbdb: node2 cannot be recovered: it is running, so this directory is a copy. Nothing was changed. "+
			`Do not start the copy: save its keys with "dbdb export --data-dir `+copied.dir+` --to <file>". `+
			`"dbdb diff" compares that file with a cluster, and "dbdb import --copy" fills another cluster with it`+"\n", stderr)
	})
}
