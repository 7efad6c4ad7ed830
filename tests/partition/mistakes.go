package partition

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/simnet"
)

// mistakes are drills in which an operator starts a node with the wrong flags, at the wrong address or at the
// wrong time. Each checks one of DESIGN.md's invariants on identity, bootstrap and joins.
func mistakes(w world) []fault {
	faults := []fault{
		{"restart of %s with a wrong --advertise-host", followerNode, advertiseWrongHost},
		{"accidental new cluster in place of %s", followerNode, bootstrapByAccident},
		{"bootstrap beside paused nodes, %s first", anyMember, bootstrapBesidePausedNodes},
		{"new node that lists %s and another cluster", anyMember, listTwoClusters},
		{"removal of %s while it is down, and a stop while it rejoins", followerNode, stopWhileRejoining},
	}
	if w.Nodes == 3 {
		faults = append(faults, fault{"join of a fourth node while %s is down", followerNode, joinWhileVoterIsDown})
	}
	return faults
}

// expect checks one condition of the membership guarantee.
func (n *nemesis) expect(holds bool, otherwise string) {
	n.checked(membership, 1)
	if !holds && n.ctx.Err() == nil { // after the run has ended, no node responds
		n.violate(membership, otherwise)
	}
}

func (n *nemesis) guestStatus(guest *virtualNode) api.StatusReply {
	c := n.newHTTPClient("", "operator", 0, 2*time.Second)
	c.addr = guest.addr()
	return c.status()
}

// checkFounder checks invariant 26: the candidate with the lowest ID creates the cluster, and no other.
func (n *nemesis) checkFounder() {
	for node := 1; node < n.size; node++ {
		founded := strings.Contains(n.backend.log(node), "started a new cluster")
		n.expect(!founded, nodeName(node)+" created a cluster, although node1 has the lowest ID")
	}
}

// advertiseWrongHost checks invariant 20: a voter's address changes only after it has responded there.
func advertiseWrongHost(n *nemesis, order []int) {
	victim, wrong := order[0], simnet.Host(unusedHost).String()
	config := &n.virtual.nodes[victim].config
	n.set(victim, nodeState{down: true})
	config.AdvertiseHost = wrong
	n.set(victim, nodeState{unreliable: true})
	n.sleep(2*time.Second + n.world.steps(10))
	hasWrongAddress := func(m api.MemberStatus) bool { return strings.HasPrefix(m.RaftAddr, wrong+":") }
	n.expect(!slices.ContainsFunc(n.status(order[1]).Members, hasWrongAddress), "the cluster accepted an address at which its member does not listen")
	n.set(victim, nodeState{down: true})
	config.AdvertiseHost = ""
}

// bootstrapByAccident checks invariants 7 and 18. A node with the victim's name and Raft address, but without its data,
// creates a cluster of its own. It must take no part in the old cluster, and stop serving when it hears from that
// cluster's leader, but not before.
func bootstrapByAccident(n *nemesis, order []int) {
	victim := order[0]
	n.set(victim, nodeState{down: true})
	n.awaitFreshConnections()
	leader := n.leader()
	before := n.status(leader)
	n.partition(func(l links, _ []int, _ *rand.Rand) { l.separate([]int{victim}, []int{leader}) }, order)

	impostor := n.virtual.newGuest(nodeName(victim), victim+1)
	impostor.config.Bootstrap = true
	impostor.config.HTTPPort++ // the workloads must not reach it
	impostor.start()
	defer impostor.kill()
	n.sleep(3*time.Second + n.world.steps(20)) // a first start needs many fsyncs
	// If an election was in progress, its winner may reach the impostor.
	if before.State == "leader" && n.status(leader).Term == before.Term {
		n.expect(n.guestStatus(impostor).Ready, "a cluster of one stopped serving, although no leader had contacted it")
	}
	n.healLinks()
	n.sleep(4*time.Second + n.world.steps(10))
	st := n.guestStatus(impostor)
	n.expect(st.Name != "" && st.Cluster == "", "an accidental cluster of one did not yield to the leader of its old cluster")
}

// bootstrapBesidePausedNodes checks invariant 28: a node that accepts connections is not down.
func bootstrapBesidePausedNodes(n *nemesis, order []int) {
	n.setAll(order, nodeState{paused: true})
	newcomer := n.virtual.newGuest("newcomer", newcomerHost)
	newcomer.config.Bootstrap = true
	newcomer.config.Peers = n.virtual.nodes[0].config.Peers
	newcomer.start()
	defer newcomer.kill()
	n.sleep(15*time.Second + n.world.steps(20)) // it waits 10 s for peers that are down
	n.expect(n.guestStatus(newcomer).Cluster == "", "a node created a second cluster beside an unresponsive one")
}

// listTwoClusters checks invariant 26: an empty node acts only if its peers agree.
func listTwoClusters(n *nemesis, order []int) {
	other := n.virtual.startOtherCluster()
	n.sleep(n.world.steps(20)) // until that cluster exists
	n.awaitFreshConnections()
	newcomer := n.virtual.newGuest("newcomer", newcomerHost)
	newcomer.config.Peers = []string{n.backend.addr(order[0]), other}
	newcomer.start()
	defer newcomer.kill()
	n.sleep(time.Second + n.world.steps(20))
	n.expect(n.guestStatus(newcomer).Cluster == "", "a node joined one side of a split brain")
}

// joinWhileVoterIsDown checks invariant 27: no quorum depends on a newcomer.
func joinWhileVoterIsDown(n *nemesis, order []int) {
	n.set(order[0], nodeState{down: true})
	n.awaitFreshConnections()
	newcomer := n.virtual.newGuest("newcomer", newcomerHost)
	newcomer.config.Join = []string{n.backend.addr(order[1])}
	newcomer.start()
	defer newcomer.kill()
	n.sleep(time.Second + n.world.steps(20))
	members := len(n.status(order[1]).Members)
	n.expect(members <= n.size, fmt.Sprintf("a cluster with a voter down grew to %d members, so its quorum depends on the new one", members))
}

// stopWhileRejoining checks invariant 15: a removal notice is only a hint. The stop must succeed, and the next start
// must make the node a member again.
func stopWhileRejoining(n *nemesis, order []int) {
	victim := order[0]
	n.set(victim, nodeState{down: true})
	if !n.remove(victim, order[1:]) {
		return
	}
	n.set(victim, nodeState{unreliable: true})
	n.await(nodeName(victim)+" learns of its removal", func() bool {
		st := n.status(victim)
		return st.RemovedAt != 0 || st.Ready // it may have rejoined between two polls
	})
	n.partition(isolate, order)
	n.hold()
	n.stopGracefully(victim)
	n.healLinks()
	n.set(victim, nodeState{unreliable: true})
	n.awaitRecovery()
}
