package node

// This file decides when a leader announces a commit, so that the watches at a follower see a write
// sooner. That is not in the paper, and does not affect safety.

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
