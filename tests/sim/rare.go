package sim

import "dbdb/raft"

// This file provokes events that are legal but rare in production.

// rareEvents says how often servers do things that are always allowed but hardly ever happen
// ("buggify" in FoundationDB). Each event is enabled in a quarter of the runs. Shares are per
// mille.
type rareEvents struct {
	earlyTimer  int // share of ticks after which a timer fires early
	doubleTick  int // share of ticks that are followed by a second tick at once
	snapshotNow int // share of ticks after which the server takes a snapshot of a short log
	lateSync    int // share of syncs that are reported to the replica late
	lateReply   int // share of replies that are sent late
}

func (e *rareEvents) draw(r randomStream) {
	for _, share := range []*int{&e.earlyTimer, &e.doubleTick, &e.snapshotNow, &e.lateSync, &e.lateReply} {
		if r.oneIn(4) {
			*share = int(r.between(1, 50))
		}
	}
}

// afterTick sometimes triggers the rare events that can follow a tick.
func (n *node) afterTick() {
	w, rare := n.w, &n.w.profile.rare
	if n.up && w.rand.perMille(rare.doubleTick) {
		w.marks.hit(markTickedTwice)
		n.tick()
	}
	if n.up && w.rand.perMille(rare.earlyTimer) {
		n.fireTimer()
	}
	if n.up && w.rand.perMille(rare.snapshotNow) {
		n.handleInput(n.takeSnapshot)
	}
}

// fireTimer fires n's heartbeat timer if n is the leader, and its election timer otherwise.
func (n *node) fireTimer() {
	core := n.replica.Raft()
	n.w.traceEvent("has an early timer", n)
	if core.State() == raft.Leader {
		n.w.marks.hit(markEarlyHeartbeat)
		n.handleInput(core.HeartbeatTimeout)
		return
	}
	n.w.marks.hit(markEarlyElection)
	n.handleInput(core.ElectionTimeout)
}

// takeSnapshot takes a snapshot however short the log is, unless a snapshot is being written.
func (n *node) takeSnapshot() {
	core := n.replica.Raft()
	m, _, ok := core.NextSnapshot()
	if !ok || n.snapshots.own.busy {
		return
	}
	n.w.marks.hit(markSnapshotNow)
	n.snapshots.Write(m, n.store.Snapshot(), func(err error) {
		if err == nil {
			core.Compact(m)
		}
	})
}

// maxLate is the longest delay of a late sync report or a late reply. It is shorter than the
// heartbeat interval.
const maxLate = 4 * tickPeriod

// sendReplyMaybeLate calls send, usually at once but sometimes after a delay. If the server crashes
// during the delay, the reply is never sent.
func (n *node) sendReplyMaybeLate(send func()) {
	w := n.w
	if !w.rand.perMille(w.profile.rare.lateReply) {
		send()
		return
	}
	w.marks.hit(markLateReply)
	w.scheduleInGeneration(w.rand.between(1, maxLate), n, send)
}
