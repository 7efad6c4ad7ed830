package sim

import "dbdb/raft"

// This file provokes events that are legal but rare in production, such as an early timer or a late
// reply. Raft must stay safe whatever the timing. Only TTLs depend on clocks, so runs with TTLs have
// no double ticks (see drawExpiry).

// rareEvents says how often each rare event happens in a run. Shares are per mille. FoundationDB
// calls this technique "buggify".
type rareEvents struct {
	earlyTimer  int // share of ticks after which a timer fires early
	doubleTick  int // share of ticks that are followed by a second tick at once
	snapshotNow int // share of ticks after which the server takes a snapshot of a short log
	lateSync    int // share of syncs that are reported to the replica late
	lateReply   int // share of replies that are sent late
}

// draw enables each event in a quarter of the runs, with a share of up to 5%.
func (e *rareEvents) draw(r randomStream) {
	drawShare := func() int {
		if !r.oneIn(4) {
			return 0
		}
		return int(r.between(1, 50))
	}
	e.earlyTimer = drawShare()
	e.doubleTick = drawShare()
	e.snapshotNow = drawShare()
	e.lateSync = drawShare()
	e.lateReply = drawShare()
}

// afterTick sometimes triggers the rare events that can follow a tick. The server may crash in each
// of them, so each first tests that the server is still up.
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

// takeSnapshot takes a snapshot however short the log is. It does nothing if the core has no snapshot
// to take, or if a snapshot is already being written.
func (n *node) takeSnapshot() {
	core := n.replica.Raft()
	snapshot, _, ok := core.NextSnapshot()
	if !ok || n.snapshots.own.busy {
		return
	}
	n.w.marks.hit(markSnapshotNow)
	n.snapshots.Write(snapshot, n.store.Snapshot(), func(err error) {
		if err == nil {
			core.Compact(snapshot)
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
