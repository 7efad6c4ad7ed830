package nemesis

// This file tests how the cluster copes with firewalls. Unlike a partition, a firewall only keeps one node from
// connecting to another. Connections in the opposite direction still work.

import (
	"fmt"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/simnet"
	"dbdb/tests/verdict"
)

// blockForLong is a drill (a scripted fault). It checks the guarantee "failover": a firewall does not cause one election
// after another. Each election restarts all TTLs, so keys would never expire in such a cluster.
//
// It begins with refuseBriefly. It then puts firewalls around the leader, which is the first node of the order. Half of
// the time, another node fails too. Nothing changes after that.
//
// It expects the elections to end.
func blockForLong(n *Nemesis, order []int) {
	n.refuseBriefly(order)
	followerFailsToo := n.oneIn(2)
	if followerFailsToo {
		follower := order[1]
		hung, down, paused := nodeState{hung: true}, nodeState{down: true}, nodeState{paused: true}
		failure := cluster.OneOf(n.rand, hung, hung, hung, hung, down, paused) // A repeated choice is more likely.
		n.set(follower, failure)
	}
	firewalls := cluster.OneOf[pattern](n.rand, blockVictim, blockVictim, blockAtRandom)
	n.partition(firewalls, order)
	if n.load == noLoad {
		// The nodes must first settle without any requests. The workloads then resume, because only their writes can show
		// whether the cluster makes progress.
		n.Sleep(n.World.ProgressBound())
		n.setLoad(usualLoad)
	}
	n.checkElectionsEnd()
}

// refuseBriefly checks the guarantee "progress": a leader gives up its leadership as unreachable only if connections to
// it have failed for 2 s.
//
// It makes the leader, which is the first node of the order, refuse all connections for less than that time.
//
// It expects no leadership transfer. It does not tell the checkers of this firewall, so they would report a transfer as
// needless (see run/handover.go).
func (n *Nemesis) refuseBriefly(order []int) {
	const (
		refusalTime = 1500 * time.Millisecond
		// News of a missing connection needs three polls to reach the leader, and each node polls once a second.
		newsTime = 3 * time.Second
	)
	if n.World.Slow {
		return // A slow link could stretch the refusals to 2 s.
	}
	leader, followers := order[0], order[1:]
	links := cluster.NewLinks(n.Size)
	links.Block(followers, leader, simnet.Reject)
	n.setLinks(links)
	n.Sleep(refusalTime)
	n.healLinks()
	n.Sleep(newsTime)
}

// checkElectionsEnd waits for a quiet period without an election. If an election still begins after the time that the
// cluster may take to recover, it reports a violation, unless that election is excused.
func (n *Nemesis) checkElectionsEnd() {
	const pollInterval = 100 * time.Millisecond
	quietPeriod := n.World.ProgressBound() + 2*time.Second // This is longer than a node's status may be wrong.
	limit := n.World.RecoveryBound()
	unchanged := n.Event("the suite", "the faults stay unchanged from now on")
	begin := unchanged.Return
	n.Checked(history.Failover, 1)
	for n.Ctx.Err() == nil {
		quietSince := max(time.Duration(n.lastElection.Load()), begin)
		if n.Now()-quietSince >= quietPeriod {
			return
		}
		hadLateElection := quietSince-begin > limit
		if !hadLateElection {
			n.Sleep(pollInterval)
			continue
		}

		// The first excuse is that no leader can commit. Such a leader steps down, and may win again. A recent commit
		// refutes this excuse, even if the firewalls leave no healthy majority.
		canCommit := n.hasHealthyMajority() || n.CommittedSince(quietSince-quietPeriod)
		// The second excuse is a follower whose very slow disk needs several fsyncs for a snapshot. DESIGN.md lets a
		// leader step down while it waits for such a follower.
		awaitsSnapshot := n.World.HasSlowestDisks() && time.Duration(n.lastSnapshot.Load()) >= begin
		if canCommit && !awaitsSnapshot {
			summary := fmt.Sprintf("the elections did not end, although the faults had not changed for %v", limit)
			election := n.Event("the suite", "a node begins another election")
			n.Violate(verdict.NoProgress, history.Failover, summary, unchanged, election)
		}
		return
	}
}

// prepareFirewalls must be called before new links take effect. It tells the checkers which nodes are about to be
// blocked. On the virtual backend, it makes the firewalls stateful half of the time. Stateful firewalls let some of the
// connections that are already open continue.
func (n *Nemesis) prepareFirewalls(links cluster.Links) {
	const noFirewall = 0
	hasFirewall := false
	for from := range links {
		for to, link := range links[from] {
			if link.Firewall != noFirewall {
				n.NoteFirewall(to)
				hasFirewall = true
			}
		}
	}
	if !hasFirewall || !n.IsVirtual() {
		return
	}
	isStateful := n.oneIn(2)
	if isStateful {
		n.noteForCluster("the firewalls spare about half of the open connections")
	}
	// Stateless firewalls need this loop too, to forget the connections that earlier firewalls have spared.
	sparesConnection := func() bool { return isStateful && n.oneIn(2) }
	for _, node := range n.Virtual.Nodes {
		node.SpareConnections(sparesConnection)
	}
}
