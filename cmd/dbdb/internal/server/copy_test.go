package server_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that a copy of a member's data directory does not run as that member.

func TestOtherTokensDoNotHideTheRunningOriginal(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()
		copied := node2.Clone()
		apptest.StartAll([]*apptest.Node{node1, node2}, "--token-file", apptest.WriteKey(t))
		node2.AwaitReady()

		copied.Start(node2.MovedFlag(), "--token-file", apptest.WriteKey(t))

		assert.Equal(t, app.ExitData, copied.AwaitExit())
		assert.Contains(t, copied.Log.String(), "node2 is already running at "+node2.RaftAddr())
	})
}

func TestMemberRefusesAnotherRaftPortWithoutMovedFrom(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, node2 := m.StoppedPair()

		copied := node2.Clone().Start()

		copied.AwaitFailure(app.ExitData, "%s belongs to the member at %s, but the flags put this node at %s. "+
			"If the node has moved, add --moved-from %[2]s. If all nodes have moved, also list their new HTTP addresses in --peers. "+
			"If the directory is a copy, do not start it, "+
			"because it could take over the original's cluster: "+
			`save its keys with "dbdb export --data-dir %[1]s --to <file>". `+
			`"dbdb diff" compares that file with a cluster, and "dbdb import --copy" fills another cluster with it`,
			copied.Dir, node2.RaftAddr(), copied.RaftAddr())
	})
}

func TestMemberRefusesAnotherExplicitHostWithoutMovedFrom(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, node2 := m.StoppedPair()

		for _, flag := range []string{"--bind", "--advertise-host"} {
			node2.Start(flag, apptest.OtherHost.String())

			assert.Equal(t, app.ExitData, node2.AwaitExit(), flag)
			assert.Contains(t, node2.Log.String(), "add --moved-from "+node2.RaftAddr())
		}
	})
}

func TestFlagsThatKeepTheRaftAddressNeedNoMovedFrom(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node2.HTTPPort = m.FreePort()

		for _, flag := range []string{"--bind=127.0.0.1", "--advertise-host=LOCALHOST", "--bind=0.0.0.0"} {
			node2.ShutDown()
			node2.Start(flag).AwaitReady()
			apptest.CheckServing(t, node2, node1)
		}
	})
}

func TestLeftoverMovedFromDoesNotLetACopyRun(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()
		node1.Start()
		moved := node2.Clone().Start(node2.MovedFlag())
		moved.AwaitLog(addressUpdated)
		apptest.CheckServing(t, moved)
		apptest.ShutDownAll(node1, moved)

		copied := moved.Clone().Start(node2.MovedFlag())

		assert.Equal(t, app.ExitData, copied.AwaitExit())
	})
}

// The copies run on another host, and bind to all its addresses on the originals' ports. So they start without
// --moved-from, and nothing but that flag tells them from nodes that have moved.
func TestCopiesThatListEachOtherElectALeaderOnlyWithMovedFrom(t *testing.T) {
	for name, hasFlag := range map[string]bool{"without the flag": false, "with the flag": true} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1, node2, node3 := m.NewTrio()
				nodes := []*apptest.Node{node1, node2, node3}
				apptest.ShutDownAll(nodes...)
				staging := *m
				staging.Listen = func(addr string) (net.Listener, error) {
					return m.Listen(strings.Replace(addr, "0.0.0.0", apptest.OtherHost.String(), 1))
				}
				peers := strings.ReplaceAll(apptest.PeersFlag(nodes...), "localhost", apptest.OtherHost.String())

				for _, n := range nodes {
					flags := []string{"--bind=0.0.0.0", peers}
					if hasFlag {
						flags = append(flags, n.MovedFlag())
					}
					n.Machine = &staging
					n.Start(flags...)
				}

				time.Sleep(20 * time.Second)
				logs := node1.Log.String() + node2.Log.String() + node3.Log.String()
				assert.Equal(t, hasFlag, strings.Contains(logs, "leads term"))
				assert.Empty(t, node1.Code, "node1 must still run")
			})
		})
	}
}

func TestRecoverOfARunningNodesCopyAdvisesAnExport(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, node2 := m.NewPair()
		copied := node2.Clone()

		code, _, stderr := copied.RunRecover("--yes")

		require.Equal(t, app.ExitData, code)
		assert.Equal(t, "dbdb: node2 cannot be recovered: it is running, so this directory is a copy. Nothing was changed. "+
			`Do not start the copy: save its keys with "dbdb export --data-dir `+copied.Dir+` --to <file>". `+
			`"dbdb diff" compares that file with a cluster, and "dbdb import --copy" fills another cluster with it`+"\n", stderr)
	})
}
