package nemesis

// This file has the drills (scripted faults) that check nothing themselves. Each creates a rare situation, and the
// workloads then check their guarantees as usual. Each gets the nodes in random order, with its victim first.

import (
	"math/rand/v2"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/simnet"
)

// transferBackAndForth passes the leadership between two nodes several times. A former leader thus leads again, with
// whatever it remembers of its earlier terms. Keys with a TTL must still expire, and never early.
func transferBackAndForth(n *Nemesis, order []int) {
	const transfers = 10
	leader, successor := order[0], order[1]
	for range transfers {
		n.markAffected(leader)
		n.transferLeadership(leader, successor)
		n.Sleep(n.upTo(time.Second))
		if n.World.Slow {
			n.hold() // Otherwise each transfer would pause the writes before any write has finished.
		}
		leader, successor = successor, leader
	}
}

// transferToPausedNode begins leadership transfers that cannot complete. Each makes the leader reject commands for a
// while, and then continue in the same term. Keys with a TTL must expire even if their deletion was rejected at first.
func transferToPausedNode(n *Nemesis, order []int) {
	const transfers = 3
	paused, via := order[0], order[1]
	n.set(paused, nodeState{paused: true})
	for range transfers {
		n.transferLeadership(via, paused)
		n.hold()
	}
}

// killLeaderOnSlowLinks kills the leader while round trips approach the 600 ms that dbdb's timeouts allow. The other
// nodes must still elect a leader, but they get as much time as a world with slow links allows.
func killLeaderOnSlowLinks(n *Nemesis, order []int) {
	const oneWayDelay = 200 * time.Millisecond
	leader := order[0]
	slowWorld := n.World // This copy of the run's configuration only serves to compute the longer time limits.
	slowWorld.Slow = true
	slowWorld.Delay = max(slowWorld.Delay, oneWayDelay)
	restoreBound := n.AllowSlowWorld(slowWorld)
	defer restoreBound()
	for _, node := range order {
		n.Virtual.SlowDown(node, simnet.Link{Delay: slowWorld.Delay})
		defer n.restoreSpeed(node)
	}
	n.hold()
	n.set(leader, nodeState{down: true})
	n.hold()
}

// separateAllNodes cuts every link, and heals the links just after a TCP retransmission. TCP has backed off so far by
// then that its next retransmission comes later than the guarantee "progress" allows. The nodes therefore recover in
// time only if they open new connections.
func separateAllNodes(n *Nemesis, order []int) {
	const justAfterRetransmission = 13 * time.Second
	cutEveryLink := func(l cluster.Links, nodes []int, _ *rand.Rand) { l.Separate(nodes, nodes) }
	n.partition(cutEveryLink, order)
	n.Sleep(justAfterRetransmission)
	n.healLinks()
}

// revokeToken revokes the application's token several times, and restores it after a few seconds each time. The
// guarantees must hold although the nodes reject the workloads' requests meanwhile.
func revokeToken(n *Nemesis, _ []int) {
	const (
		revocations  = 3
		noPermission = ""
		reloadTime   = time.Second // Each node reloads the tokens within this time.
	)
	for range revocations {
		n.Backend.Credentials().PermitApp(noPermission)
		n.Sleep(reloadTime + n.upTo(3*time.Second))
		n.Backend.Credentials().PermitApp(cluster.Everything)
		n.Sleep(reloadTime + n.upTo(time.Second))
	}
}
