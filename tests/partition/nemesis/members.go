package nemesis

// This file removes members from the cluster, and lets them rejoin.
//
// A node that may have been removed is marked as unreliable until it is a voter again. That keeps the checkers from
// counting the node towards a healthy majority. If a node is down, the state runningButUnreliable restarts it.

import (
	"net/http"
	"net/url"
	"slices"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
)

// replaceMember is a fault that replaces the victim by an empty node, and isolates the leader during both membership
// changes. It expects the removal to complete, and the new node to become a voter.
func replaceMember(n *Nemesis, order []int) {
	victim, others := order[0], order[1:]
	name := history.NodeName(victim)

	// The victim may have restarted recently. If it were removed before it has caught up, it would rejoin by itself.
	committed := n.status(n.leader()).CommitIndex
	n.Await(name+" catches up", func() bool {
		st := n.status(victim)
		return st.Ready && st.AppliedIndex >= committed
	})

	// The first attempt at the removal may be lost with the leader, so remove repeats it.
	via := others[0]
	n.removeWhileIsolatingLeader(victim, via)
	wasRemoved := n.remove(victim, others)
	if !wasRemoved {
		return
	}

	// The victim loses its data, and restarts in a partition.
	n.set(victim, downAndUnreliable)
	n.Backend.Wipe(victim)
	n.partition(isolate, order)
	n.set(victim, runningButUnreliable)
	n.hold()

	// As soon as the victim has joined, the leader is isolated again.
	leader := n.leader()
	n.healLinks()
	n.Await(name+" joins", func() bool { return n.status(victim).Cluster != "" })
	const noDelay = 0
	n.isolateAndHeal(leader, noDelay)
	n.awaitRecovery()
}

// removeWhileIsolatingLeader asks the node via to remove the victim, and isolates the leader while that request is in
// flight. The removal may or may not take effect.
func (n *Nemesis) removeWhileIsolatingLeader(victim, via int) {
	operator := n.NewHTTPClient(noGuarantee, "operator", via, run.NodeTimeout)
	leader := n.leader()
	returned := make(chan struct{})
	// The request uses the victim's ID, because the partition may delay it until the victim has rejoined. A request by
	// name would then remove the new member.
	id := url.PathEscape(n.status(victim).ID)
	n.set(victim, runningButUnreliable)
	go func() {
		defer close(returned)
		operator.Send(http.MethodDelete, "/v1/members/"+id, "")
	}()
	// The isolation begins within about a round trip, so it can hit the removal before or after its replication.
	roundTrip := 2 * n.World.Delay
	delay := n.upTo(roundTrip + 3*time.Millisecond)
	n.isolateAndHeal(leader, delay)
	<-returned
}

// isolateAndHeal waits for the delay, isolates a node for a while, and heals all links.
func (n *Nemesis) isolateAndHeal(node int, delay time.Duration) {
	n.Sleep(delay)
	n.isolateNode(node)
	n.hold()
	n.healLinks()
}

// remove keeps requesting the victim's removal, until none of the others lists the victim as a member. It returns false
// if that takes too long. A 404 would not prove the removal: it could come from a deposed leader, whose entry for the
// removal was never committed.
func (n *Nemesis) remove(victim int, others []int) bool {
	name := history.NodeName(victim)
	via := others[0]
	operator := n.NewHTTPClient(noGuarantee, "operator", via, run.NodeTimeout)
	isVictim := func(m api.MemberStatus) bool { return m.Name == name }
	mayListVictim := func(node int) bool {
		st := n.status(node)
		return !st.Ready || slices.ContainsFunc(st.Members, isVictim)
	}
	return n.Await(name+" is removed", func() bool {
		operator.Send(http.MethodDelete, "/v1/members/"+name, "")
		return !slices.ContainsFunc(others, mayListVictim)
	})
}

// rejoin restarts a node that was removed, which makes it a member again.
func (n *Nemesis) rejoin(node int) {
	n.set(node, downAndUnreliable)
	n.set(node, runningButUnreliable)
	n.awaitRecovery()
}

// wipeAndRejoin replaces a member by an empty node of the same name, and waits until the new node is a voter.
func (n *Nemesis) wipeAndRejoin(node int, others []int) {
	n.set(node, nodeState{down: true})
	wasRemoved := n.remove(node, others)
	if !wasRemoved {
		return
	}
	n.Backend.Wipe(node)
	n.set(node, runningButUnreliable)
	n.Await(history.NodeName(node)+" rejoins as a voter", func() bool {
		st := n.status(node)
		return st.Ready && slices.Contains(voterIDs(st), st.ID)
	})
	n.set(node, healthy)
}
