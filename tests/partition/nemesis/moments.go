package nemesis

// This file aims faults at instants that a random time would almost never hit: while a node is in the middle of a
// delicate activity, and just before or after one of its timeouts. Only the virtual backend is that exact.

import (
	"fmt"
	"slices"
	"time"

	"dbdb/raft"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
)

// moment is the instant at which a node begins a delicate activity. The node's Raft core names each rule that it follows,
// and the rule tells the nemesis which activity begins.
type moment struct {
	node int
	rule raft.Rule
}

// activities has the rules at which a fault may strike. It says what a node is doing after each rule.
var activities = map[raft.Rule]string{
	raft.RuleSnapshotChunk: "receives a snapshot",
	raft.RuleNewLeader:     "begins to catch up",
	raft.RuleCampaign:      "campaigns",
	raft.RuleWonElection:   "takes over",
}

// observeRules makes the nodes report their moments to the nemesis. It must be called before the nodes start.
func (n *Nemesis) observeRules() {
	n.moments = make(chan moment)
	for node, virtualNode := range n.Virtual.Nodes {
		virtualNode.OnRule = func(rule raft.Rule) { n.onRule(node, rule) }
	}
}

// onRule records the time of the latest election and snapshot, and offers the node's moment to strikeWithin. It runs on
// the node's own goroutine whenever the node follows a rule, so it must never block.
func (n *Nemesis) onRule(node int, rule raft.Rule) {
	switch rule {
	case raft.RuleSnapshotSent:
		n.lastSnapshot.Store(int64(n.Now()))
	case raft.RuleCampaign:
		n.lastElection.Store(int64(n.Now()))
	}
	if activities[rule] == "" {
		return
	}
	select {
	case n.moments <- moment{node, rule}:
	default: // The nemesis is not waiting for a moment.
	}
}

// strikeWithin waits for the duration, and watches for a random choice of activities. If a healthy node begins one of
// them, strikeWithin hits that node with a brief fault, and returns once that fault is over. Real processes report no
// moments, so with that backend it only waits.
func (n *Nemesis) strikeWithin(d time.Duration) {
	var watched []raft.Rule
	ignoresSnapshots := n.oneIn(4) // Snapshots are rare, so the nemesis seldom ignores them.
	if !ignoresSnapshots {
		watched = append(watched, raft.RuleSnapshotChunk)
	}
	watchesElections := n.oneIn(3)
	if watchesElections {
		stage := cluster.OneOf(n.rand, raft.RuleNewLeader, raft.RuleCampaign, raft.RuleWonElection)
		watched = append(watched, stage)
	}

	timeout := time.After(d)
	for {
		select {
		case m := <-n.moments:
			if slices.Contains(watched, m.rule) && n.states[m.node] == healthy {
				n.strike(m)
				return
			}
		case <-timeout:
			return
		case <-n.Ctx.Done():
			return
		}
	}
}

// strike restarts or isolates a node, a few round trips after its moment. All other faults stay as they are.
func (n *Nemesis) strike(m moment) {
	const (
		restart, isolation = "restart", "isolation"
		mostRoundTrips     = 4
	)
	n.Sleep(n.upTo(mostRoundTrips * cluster.LongestRoundTrip(n.World.Delay)))
	begin := n.Now()
	short := n.upTo(100 * time.Millisecond)
	nearTimeout := n.nearATimeout(m.node)
	duration := cluster.OneOf(n.rand, time.Millisecond, short, nearTimeout)
	fault := cluster.OneOf(n.rand, restart, restart, isolation) // A restart is twice as likely.
	name := fmt.Sprintf("%s of %s while it %s", fault, history.NodeName(m.node), activities[m.rule])

	// The strike may interrupt a recovery, so the checkers' time limits restart when it begins and when it ends.
	n.note(m.node, "begin of: "+name)
	n.RestartTimeLimits()
	switch fault {
	case restart:
		n.set(m.node, nodeState{down: true})
		n.Sleep(duration)
		n.set(m.node, healthy)
	case isolation:
		n.isolateBriefly(m.node, duration)
	}
	n.RestartTimeLimits()
	n.note(m.node, "end of: "+name)
	n.AddFault(name, []int{m.node}, begin)
}

// isolateBriefly cuts off a node in addition to the links that are already cut. It then restores the earlier links.
func (n *Nemesis) isolateBriefly(node int, duration time.Duration) {
	before := n.links
	links := cluster.NewLinks(n.Size)
	for from := range n.Size {
		copy(links[from], before[from])
	}
	for peer := range n.Size {
		links.Separate([]int{node}, []int{peer})
	}
	n.setLinks(links)
	n.Sleep(duration)
	n.setLinks(before)
}

// nearATimeout draws a duration within 15% of one of a node's timeouts, which DESIGN.md and kvstore/DESIGN.md list. A
// fault of that duration ends just before or just after the node reacts to it.
func (n *Nemesis) nearATimeout(node int) time.Duration {
	const ms = time.Millisecond
	election := n.World.ElectionTimeout(node)
	timeout := cluster.OneOf(n.rand,
		election,        // the shortest wait for a leader
		election+200*ms, // the longest wait for a leader
		election+800*ms, // the leader's wait for a quorum
		1000*ms,         // the timeout of a heartbeat, and the shortest TTL
		2000*ms,         // the timeout of a dial, a leadership transfer, a hung disk, or a request without a leader
		5000*ms,         // the timeout of a write, a vote, or a stalled commit
	)
	const spreadPercent = 15
	shortest := timeout * (100 - spreadPercent) / 100
	return shortest + n.upTo(timeout*2*spreadPercent/100)
}
