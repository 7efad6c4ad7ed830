package partition

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore/api"
)

// victim says which node a fault targets. Except with anyNode, the nemesis first waits for the cluster to recover.
type victim int

const (
	anyNode victim = iota
	anyMember
	leaderNode
	followerNode
)

// fault is a failure that the nemesis injects and then heals. inject gets the nodes in random order,
// with the victim first.
type fault struct {
	name   string // a format for the victim's name
	victim victim
	inject func(n *nemesis, order []int)
}

func isolate(l links, s []int, _ *rand.Rand) { l.separate(s[:1], s[1:]) }

var partitions = []struct {
	name string
	draw func(l links, order []int, r *rand.Rand)
}{
	{"partition: %s is isolated", isolate},
	{"one-way partition: %s receives nothing", func(l links, s []int, _ *rand.Rand) { l.cut(s[1:], s[:1]) }},
	{"one-way partition: %s sends nothing", func(l links, s []int, _ *rand.Rand) { l.cut(s[:1], s[1:]) }},
	{"partition: %s is in the minority", func(l links, s []int, _ *rand.Rand) { l.separate(s[:len(s)/2], s[len(s)/2:]) }},
	{"partial partition: %s bridges two halves", func(l links, s []int, _ *rand.Rand) { l.separate(s[1:1+len(s)/2], s[1+len(s)/2:]) }},
	{"partial partition: %s is in a ring", func(l links, s []int, _ *rand.Rand) { // with only three nodes, this isolates each node
		for k := range s {
			l.separate(s[k:k+1], s[(k+2)%len(s):][:1])
		}
	}},
	{"random one-way cuts, around %s", func(l links, s []int, r *rand.Rand) { l.degrade(s, 100, r) }},
	{"random lossy links, around %s", func(l links, s []int, r *rand.Rand) { l.degrade(s, 2+r.IntN(20), r) }},
}

// degrade adds packet loss to one of the victim's links, and to about a third of all other links.
func (l links) degrade(order []int, percent int, r *rand.Rand) {
	l[order[0]][order[1]] = percent
	for from := range l {
		for to := range l {
			if from != to && r.IntN(3) == 0 {
				l[from][to] = percent
			}
		}
	}
}

// commonFaults are those that both backends can inject.
func commonFaults() []fault {
	faults := []fault{
		{"kill of %s, and perhaps others", anyNode, func(n *nemesis, order []int) { n.setSome(order, nodeState{down: true}) }},
		{"kill of all nodes, %s first", anyNode, func(n *nemesis, order []int) { n.setAll(order, nodeState{down: true}) }},
		{"pause of %s, and perhaps others", anyNode, func(n *nemesis, order []int) { n.setSome(order, nodeState{paused: true}) }},
		{"graceful stop of %s", anyNode, func(n *nemesis, order []int) { n.stopGracefully(order[0]) }},
		{"kill and restart of %s in a partition", anyNode, restartInPartition},
		{"hung disk of %s, and pause of another node", anyNode, func(n *nemesis, order []int) {
			n.set(order[0], nodeState{hung: true})
			n.hold()
			n.set(order[1], nodeState{paused: true})
		}},
		{"replacement of member %s, with partitions", anyMember, replaceMember},
		{"hung disk and cut links of leader %s", leaderNode, stallLeader},
		{"long isolation of %s, then snapshot catch-up", followerNode, isolateUntilCompacted},
	}
	for _, p := range partitions {
		faults = append(faults, fault{p.name, anyNode, func(n *nemesis, order []int) { n.partition(p.draw, order) }})
	}
	return faults
}

func (n *nemesis) setAll(nodes []int, state nodeState) {
	for _, node := range nodes {
		n.set(node, state)
	}
}

// setSome changes the victim, and perhaps more nodes.
func (n *nemesis) setSome(order []int, state nodeState) {
	n.setAll(order[:1+n.rand.IntN(len(order)-1)], state)
}

func (n *nemesis) stopGracefully(node int) {
	n.set(node, nodeState{unreliable: true})
	n.backend.stop(node)
	n.set(node, nodeState{unreliable: true, down: true})
}

func restartInPartition(n *nemesis, order []int) {
	n.partition(partitions[n.rand.IntN(len(partitions))].draw, order)
	n.hold()
	n.setSome(order, nodeState{down: true})
	n.hold()
	n.setAll(order, nodeState{})
}

// stallLeader leaves the leader a quorum for its heartbeats, but none for commits.
func stallLeader(n *nemesis, order []int) {
	n.partition(func(l links, s []int, _ *rand.Rand) { l.separate(s[:1], s[len(s)/2+1:]) }, order)
	n.set(order[0], nodeState{hung: true})
}

// isolateUntilCompacted cuts off a follower for longer than a watch may be stale. Meanwhile the others compact the
// entries that it lacks.
func isolateUntilCompacted(n *nemesis, order []int) {
	n.sleep(2 * time.Second) // the follower first sees a healthy cluster, and must later stop reporting it
	n.partition(isolate, order)
	begin := n.now()
	n.compactLogs(order[1:])
	untilWrite := time.Duration(n.world.Pace) * 200 * time.Millisecond // of a watched key
	for !n.overdue(begin, untilWrite+watchBound+time.Second+n.world.steps(10)) && n.ctx.Err() == nil {
		n.sleep(100 * time.Millisecond)
	}
}

// compactLogs writes large values, so that these nodes discard the entries that they have now.
func (n *nemesis) compactLogs(nodes []int) {
	if n.world.Slow { // each value needs a new WAL segment, so a series of them would make all other writes time out
		filler := strings.Repeat("x", n.world.SnapshotBytes)
		n.newHTTPClient("", "filler", nodes[0], nodeTimeout).send(http.MethodPut, "/v1/kv/filler", filler)
		return
	}
	c := n.newClient(nodes[0], &clientLink{patient: true})
	defer c.Close()
	filler := strings.Repeat("x", n.world.fillerBytes())
	const retained = 5 // fillers; a little more than a node keeps of its log
	var beyondRetained uint64
	written := 0
	for _, node := range nodes {
		n.await(nodeName(node)+" compacts its log", func() bool {
			if written >= retained && uint64(n.status(node).SnapshotIndex) >= beyondRetained {
				return true
			}
			result, err := c.Set(n.ctx, "filler", filler)
			if err != nil {
				return false
			}
			written++
			if written == retained {
				beyondRetained = result.Index
			}
			return false
		})
	}
}

// replaceMember removes the victim just as the leader is isolated. The victim is wiped, and restarts in a partition. As
// soon as it has rejoined, the leader is isolated again.
func replaceMember(n *nemesis, order []int) {
	victim, name := order[0], nodeName(order[0])
	isolateLeaderBriefly := func(leader int, after time.Duration) {
		n.sleep(after)
		n.isolateNode(leader)
		n.hold()
		n.healLinks()
	}
	// As the manual warns, a node that is removed before it has caught up since its restart would rejoin.
	committed := n.status(n.leader()).CommitIndex
	n.await(name+" catches up", func() bool {
		st := n.status(victim)
		return st.Ready && st.AppliedIndex >= committed
	})
	remover, leader, removed := n.newHTTPClient("", "operator", order[1], nodeTimeout), n.leader(), make(chan struct{})
	n.set(victim, nodeState{unreliable: true})
	go func() {
		defer close(removed)
		remover.send(http.MethodDelete, "/v1/members/"+name, "")
	}()
	isolateLeaderBriefly(leader, n.upTo(3*time.Millisecond+2*n.world.Delay))
	<-removed
	if !n.remove(victim, order[1:]) {
		return
	}
	n.set(victim, nodeState{unreliable: true, down: true})
	n.backend.wipe(victim)
	n.partition(isolate, order)
	n.set(victim, nodeState{unreliable: true})
	n.hold()
	leader = n.leader()
	n.healLinks()
	n.await(name+" joins", func() bool { return n.status(victim).Cluster != "" })
	isolateLeaderBriefly(leader, 0)
	n.awaitRecovery()
}

// remove removes a member, and waits until all the others know that. A 404 would prove nothing: it could come
// from a deposed leader, whose removal was never committed.
func (n *nemesis) remove(victim int, others []int) bool {
	name := nodeName(victim)
	remover := n.newHTTPClient("", "operator", others[0], nodeTimeout)
	mayList := func(node int) bool {
		st := n.status(node)
		return !st.Ready || slices.ContainsFunc(st.Members, func(m api.MemberStatus) bool { return m.Name == name })
	}
	return n.await(name+" is removed", func() bool {
		remover.send(http.MethodDelete, "/v1/members/"+name, "")
		return !slices.ContainsFunc(others, mayList)
	})
}
