package node

import "dbdb/raft"

// This file holds two optimizations for a leader. Neither is in the paper, and neither affects
// safety. A first reading can skip the file.

// idleEntriesPerTick is the highest rate of new entries at which a leader counts as idle.
const idleEntriesPerTick = 6

// announceCommitIfIdle makes an idle leader send a new commit index to its followers at once.
// Otherwise the clients that watch a follower would wait for up to a tick. A busy leader sends
// nothing extra, because its next entries soon carry the commit index, and more messages would cost
// throughput.
func (n *Node) announceCommitIfIdle(ticked bool) {
	core := n.replica.Raft()
	lastIndex, _ := core.LastEntry()
	if ticked {
		n.lastIndexAtTicks[0] = n.lastIndexAtTicks[1]
		n.lastIndexAtTicks[1] = lastIndex
	}
	// The older sample is up to two ticks old.
	isIdle := lastIndex <= n.lastIndexAtTicks[0]+2*idleEntriesPerTick
	if isIdle {
		core.AnnounceCommit()
	}
}

// maxQueuedSaves is the queue length at which a leader stops delaying its write.
const maxQueuedSaves = 64

// shouldDelayWrite reports whether a leader should leave its Saves in the queue, because the
// entries of its previous write are not yet committed. The caller holds w.mu.
//
// A commit also needs a follower's reply, and a follower receives one batch of entries at a time. A
// leader that wrote whenever it could would fsync three times as often as its followers, and would
// commit nothing sooner.
func (w *logWriter) shouldDelayWrite(commitIndex raft.Index) bool {
	return w.lastTaken > commitIndex && len(w.queue) < maxQueuedSaves
}
