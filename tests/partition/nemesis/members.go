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
	"dbdb/raft"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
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

	// The first attempt at the removal may be lost with the leader, so completeRemoval repeats it.
	n.set(victim, runningButUnreliable)
	attempt := n.removeWhileIsolatingLeader(victim, others[0])
	wasRemoved := n.completeRemoval(victim, others, attempt)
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
	n.isolateNode(leader)
	n.hold()
	n.healLinks()
	n.awaitRecovery()
}

// removeWhileIsolatingLeader asks the node via to remove the victim, and isolates the leader while that request is in
// flight. The removal may or may not take effect. It returns the response.
func (n *Nemesis) removeWhileIsolatingLeader(victim, via int) run.Response {
	operator := n.NewHTTPClient(noGuarantee, "operator", via, run.NodeTimeout)
	leader := n.leader()
	// The request uses the victim's ID, because the partition may delay it until the victim has rejoined. A request by
	// name would then remove the new member.
	id := url.PathEscape(n.status(victim).ID)
	var response run.Response
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		response = operator.Send(http.MethodDelete, "/v1/members/"+id, "")
	}()
	if n.IsVirtual() && !n.oneIn(4) {
		select {
		case <-n.removals:
		case <-returned:
		}
		// Only a minority gets the new entry, so the majority can overwrite it. With five nodes, that minority
		// includes the node that will respond.
		minority, name := []int{leader}, "isolation of "+history.NodeName(leader)
		if n.Size >= 5 && via != leader {
			minority, name = append(minority, via), name+" together with "+history.NodeName(via)
		}
		defer n.AddFault(name+", during the removal of "+history.NodeName(victim), minority, n.Now())
		n.setLinks(n.links.Isolating(minority...))
	} else {
		// The isolation begins within about a round trip, so it can hit the removal before or after its replication.
		roundTrip := 2 * n.World.Delay
		n.Sleep(n.upTo(roundTrip + 3*time.Millisecond))
		n.isolateNode(leader)
	}
	n.hold()
	n.healLinks()
	<-returned
	return response
}

// remove removes the victim from a cluster in which the others are healthy. It returns false if that takes too long.
func (n *Nemesis) remove(victim int, others []int) bool {
	var noAttempt run.Response
	return n.completeRemoval(victim, others, noAttempt)
}

// completeRemoval is remove for a caller that already has the response to a first attempt. It checks each
// acknowledgment, and keeps requesting the removal until none of the others lists the victim.
//
// A 404 would not prove the removal: it could come from a deposed leader, whose entry was never committed.
func (n *Nemesis) completeRemoval(victim int, others []int, attempt run.Response) bool {
	name := history.NodeName(victim)
	via := others[0]
	operator := n.NewHTTPClient(noGuarantee, "operator", via, run.NodeTimeout)
	isVictim := func(m api.MemberStatus) bool { return m.Name == name }
	mayListVictim := func(node int) bool {
		st := n.status(node)
		return !st.Ready || slices.ContainsFunc(st.Members, isVictim)
	}
	return n.Await(name+" is removed", func() bool {
		isAcknowledged := attempt.Status == http.StatusOK
		if isAcknowledged && n.IsVirtual() && !n.checkRemoval(victim, others, attempt) {
			return false // Another request could hide a rollback.
		}
		attempt = operator.Send(http.MethodDelete, "/v1/members/"+name, "")
		return !slices.ContainsFunc(others, mayListVictim)
	})
}

// checkRemoval checks the guarantee "membership" for a removal that the cluster has acknowledged. An operator wipes the
// machine after that response, so the removal must never be rolled back. It returns false if it cannot tell yet.
//
// A majority of the others has stored a committed removal. So the leader of their highest term has it too (Leader
// Completeness), and lists the victim as a voter only after a later promotion.
func (n *Nemesis) checkRemoval(victim int, others []int, acknowledgment run.Response) (isConclusive bool) {
	var highestTerm raft.Term
	for _, node := range others {
		st := n.status(node)
		if st.Cluster == "" {
			return false
		}
		highestTerm = max(highestTerm, st.Term)
	}
	leader := n.status(n.leader())
	if leader.State != "leader" || leader.Term < highestTerm {
		return false
	}
	name := history.NodeName(victim)
	k := slices.IndexFunc(leader.Members, func(m api.MemberStatus) bool { return m.Name == name })
	if k >= 0 && leader.Members[k].Leaving {
		return false // The leader does not know yet that the removal is committed.
	}
	mayHaveRejoined := time.Duration(n.lastPromotion.Load()) >= acknowledgment.Call
	if mayHaveRejoined {
		return true
	}
	n.Checked(history.Membership, 1)
	if k >= 0 && leader.Members[k].Role == "voter" {
		n.Violate(verdict.WrongResult, history.Membership, "an acknowledged removal was rolled back",
			acknowledgment.As("remove %s → 200", name),
			n.Event("operator", "%s leads term %d, and lists %s as a voter", leader.Name, leader.Term, name))
	}
	return true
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
