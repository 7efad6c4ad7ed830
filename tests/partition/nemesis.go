package partition

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"dbdb/kvstore/api"
)

// nemesis injects faults, and tells the checkers when a healthy, connected majority exists.
type nemesis struct {
	*run
	rand        *rand.Rand
	operator    *httpClient
	links       links
	states      []nodeState
	faultNumber int   // counts the faults of a seed; the storm during the bootstrap is 0
	longHolds   bool  // see hold
	affected    []int // the nodes that the current fault has touched
}

// nodeState is healthy if it is the zero value.
type nodeState struct {
	down, paused, hung bool
	unreliable         bool // it may be stopping, misconfigured or no voter, so no majority can count on it
}

func (s nodeState) String() string {
	switch {
	case s.down:
		return "down"
	case s.paused && s.hung:
		return "paused, and its disk hangs"
	case s.paused:
		return "paused"
	case s.hung:
		return "running, but its disk hangs"
	}
	return "running"
}

func newNemesis(r *run) *nemesis {
	return &nemesis{
		run: r, rand: stream(r.result.Seed, nemesisStream), operator: r.newHTTPClient("", "nemesis", 0, 2*time.Second),
		links: newLinks(r.size), states: make([]nodeState, r.size),
	}
}

// startCluster starts the nodes, and reports whether all have become voters.
func (n *nemesis) startCluster() bool {
	for node := range n.size {
		n.backend.start(node)
	}
	if n.world.StormAtStart {
		n.sleep(n.upTo(100*time.Millisecond + 20*(n.world.Delay+n.world.Fsync))) // about as long as a bootstrap takes
		n.note(0, "begin of: storm during the bootstrap")
		n.storm(noNode)
		n.heal()
		n.addToReport("storm during the bootstrap", 0)
	}
	if !n.awaitRecovery() {
		return false
	}
	if n.virtual != nil {
		n.checkFounder()
	}
	if n.world.ClusterVersion != 0 {
		n.useFirstTTL()
	}
	return true
}

func (n *nemesis) upTo(d time.Duration) time.Duration { return time.Duration(n.rand.Int64N(int64(d))) }

// injectAll injects and heals one fault after another.
func (n *nemesis) injectAll(faults []fault) {
	for _, f := range faults {
		n.faultNumber++
		part := fmt.Sprint("fault:", n.faultNumber)
		if n.ctx.Err() == nil && includes(part) {
			n.rand = partStream(n.result.Seed, part)
			n.inject(f)
		} else {
			n.sleep(3*time.Second + n.world.steps(3)) // A bug that needs no fault still needs time.
		}
	}
	n.awaitRecovery()
}

// injectRounds injects each fault once per round. It ends when the duration has passed, but with everyFault not
// before the first round is complete.
func (n *nemesis) injectRounds(faults []fault, duration time.Duration, everyFault bool) {
	for round := 0; ; round++ {
		n.longHolds = round > 0 && duration > 2*time.Minute
		for injected, k := range n.rand.Perm(len(faults)) {
			mayEnd := round > 0 || !everyFault && injected > 0
			if mayEnd && n.now() > duration || n.ctx.Err() != nil {
				n.awaitRecovery()
				return
			}
			n.inject(faults[k])
		}
	}
}

func (n *nemesis) inject(f fault) {
	order, atLeader := n.rand.Perm(n.size), n.rand.IntN(2) == 0
	if f.victim != anyNode && !n.awaitRecovery() {
		return
	}
	// A fault's victim is the first node in this order.
	if leader := n.leader(); f.victim == leaderNode || f.victim == anyNode && atLeader {
		moveToFront(order, leader)
	} else if f.victim == followerNode && order[0] == leader {
		moveToFront(order, order[1])
	}
	begin := n.now()
	name := fmt.Sprintf(f.name, nodeName(order[0]))
	n.note(order[0], "begin of: "+name)
	f.inject(n, order)
	n.hold()
	n.heal()
	n.note(order[0], "end of: "+name)
	n.addToReport(name, begin)
	if n.rand.IntN(2) == 0 { // otherwise the next fault hits a cluster that is still recovering
		n.hold()
	}
}

// note adds a line to a virtual node's log, where it explains the lines that follow.
func (n *nemesis) note(node int, text string) {
	if n.virtual != nil {
		n.virtual.nodes[node].note(text)
	}
}

// addToReport records a fault that has just ended.
func (n *nemesis) addToReport(name string, begin time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.result.Faults = append(n.result.Faults, span{name, n.affected, begin, n.now()})
	n.affected = nil
}

// hold keeps the current faults for a while. It also waits until a healthy majority, if any, commits a write, so that
// the next change cannot hide a stall. In long runs, some holds outlast the bounds for watches and status.
func (n *nemesis) hold() {
	begin := n.now()
	n.sleep(500*time.Millisecond + n.upTo(time.Second))
	if n.longHolds && n.rand.IntN(25) == 0 {
		n.sleep(watchBound + time.Second)
	}
	for n.hasHealthyMajority() && !n.availability.committedSince(begin+200*time.Millisecond) && n.ctx.Err() == nil {
		n.sleep(10 * time.Millisecond)
	}
	if n.ending.Load() {
		<-n.ctx.Done()
	}
}

// set changes a node's state.
func (n *nemesis) set(node int, to nodeState) {
	from := n.states[node]
	if to == from {
		return
	}
	n.touch(node)
	if to != (nodeState{}) { // a fault counts before it begins, and a repair once it is done
		n.states[node] = to
		n.update()
	}
	if to.String() != from.String() {
		n.note(node, "the node is "+to.String())
	}
	if to.hung != from.hung {
		n.backend.hangDisk(node, to.hung)
	}
	if to.paused != from.paused {
		n.backend.pause(node, to.paused)
		n.availability.setPaused(node, to.paused, n.now())
	}
	if to.down && !from.down {
		n.backend.kill(node)
		n.availability.setPaused(node, false, n.now()) // after a power loss, its watches stay open until a keep-alive
	} else if from.down && !to.down {
		n.backend.start(node)
	}
	n.states[node] = to
	n.update()
}

func (n *nemesis) partition(draw func(links, []int, *rand.Rand), order []int) {
	before := n.links.String()
	n.links = newLinks(n.size)
	draw(n.links, order, n.rand)
	if n.links.String() != before {
		n.note(0, n.links.String())
	}
	n.backend.setLinks(n.links)
	n.update()
	if len(order) > 0 {
		n.touch(order[0])
	}
}

func (n *nemesis) isolateNode(node int) {
	order := n.rand.Perm(n.size)
	moveToFront(order, node)
	n.partition(isolate, order)
}

func moveToFront(order []int, node int) {
	k := slices.Index(order, node)
	order[0], order[k] = order[k], order[0]
}

func (n *nemesis) healLinks() { n.partition(func(links, []int, *rand.Rand) {}, nil) }

// heal ends all faults. It repairs the links either before or after the nodes, at random.
func (n *nemesis) heal() {
	linksFirst := n.rand.IntN(2) == 0
	if linksFirst {
		n.healLinks()
	}
	for node := range n.size {
		n.set(node, nodeState{})
	}
	if !linksFirst {
		n.healLinks()
	}
}

func (n *nemesis) touch(node int) {
	if !slices.Contains(n.affected, node) {
		n.affected = append(n.affected, node)
	}
}

func (n *nemesis) update() { n.availability.setHealthy(n.hasHealthyMajority(), n.now()) }

// hasHealthyMajority is the condition of DESIGN.md's liveness guarantee.
func (n *nemesis) hasHealthyMajority() bool {
	for set := range uint(1) << n.size {
		healthy := bits.OnesCount(set) > n.size/2
		for a := range n.size {
			for b := range n.size {
				if set>>a&(set>>b)&1 == 1 && (n.states[a] != nodeState{} || n.links[a][b] > 0) {
					healthy = false
				}
			}
		}
		if healthy {
			return true
		}
	}
	return false
}

// status returns the zero value for a node that does not respond.
func (n *nemesis) status(node int) api.StatusReply {
	n.operator.node = node
	return n.operator.status()
}

// leader returns the node that leads the highest term, or 0 if none does.
func (n *nemesis) leader() (leader int) {
	var highest api.StatusReply
	for node := range n.size {
		if st := n.status(node); st.State == "leader" && st.Term > highest.Term {
			leader, highest = node, st
		}
	}
	return leader
}

// awaitRecovery waits until all nodes are ready voters.
func (n *nemesis) awaitRecovery() bool {
	return n.await("all nodes are ready voters", func() bool {
		for node := range n.size {
			st := n.status(node)
			if !st.Ready || len(st.Members) != n.size || slices.ContainsFunc(st.Members, func(m api.MemberStatus) bool { return m.Role != "voter" }) {
				return false
			}
		}
		return true
	})
}
