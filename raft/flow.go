package raft

// This file has batching and flow control. It decides how much the leader accepts and sends, and
// when, so it affects speed and memory but never safety. A first reading can skip it.

// flowControl paces the leader's requests to one follower.
type flowControl struct {
	// inflight counts the requests of the current epoch that await a reply, apart from heartbeats.
	inflight int
	// heartbeatsInFlight counts the heartbeats that await a reply.
	heartbeatsInFlight int
	// paused is set after a failure, and keeps the leader from sending entries and snapshot chunks.
	// The next heartbeat clears it. Outside snapshotMode, a reply clears it too.
	paused bool

	// batchBytes limits the entries of the next request. On a slow link, large requests would
	// always miss their deadline. So the limit halves after a failure, and grows again after a
	// success.
	batchBytes int
	// batchIsDue is set by each tick, and cleared when entries are sent. While it is set, a batch
	// is sent even if it is not full.
	batchIsDue bool

	// sentCommit is the highest commitIndex that the follower can have learned from the requests
	// sent so far.
	sentCommit Index
}

// --- Limiting the requests in flight ---

// maxInflight returns how many requests may be in flight to a follower, apart from heartbeats.
func (r *Raft) maxInflight(p *progress) int {
	if p.mode == pipelineMode {
		return r.cfg.MaxInflight
	}
	return 1
}

// maySend reports whether the leader may send a follower more entries, or another snapshot chunk.
func (r *Raft) maySend(p *progress) bool {
	return !p.flow.paused && p.flow.inflight < r.maxInflight(p)
}

// recordRequest records that the leader is sending a request.
func (f *flowControl) recordRequest(a AppendEntriesArgs) {
	f.sentCommit = max(f.sentCommit, min(a.LeaderCommit, a.lastIndex()))
	if a.isHeartbeat() {
		f.heartbeatsInFlight++
		return
	}
	f.inflight++
	f.batchIsDue = false
}

// endHeartbeat records that a heartbeat has received its reply, or has failed.
func (f *flowControl) endHeartbeat() {
	// If the follower was removed and added again, its new progress never counted this heartbeat.
	if f.heartbeatsInFlight > 0 {
		f.heartbeatsInFlight--
	}
}

// slowDown is called when a request with entries has failed. The leader retries only after the next
// heartbeat, because a request to a follower that is down would fail again at once.
func (r *Raft) slowDown(p *progress) {
	p.flow.paused = true
	p.flow.shrinkBatch(r.cfg.MaxBatchBytes)
}

// unpauseAtHeartbeat is called at each heartbeat, and lets the leader send to a paused follower
// again. A follower that keeps losing its snapshot stays paused for several heartbeats: see
// continueAt.
func (p *progress) unpauseAtHeartbeat() {
	if p.mode == snapshotMode && p.snapshot.backoffHeartbeats > 0 {
		p.snapshot.backoffHeartbeats--
		p.flow.paused = true
		return
	}
	p.flow.paused = false
}

// --- Batching ---

// smallBatchBytes is the size of a request that even a slow link delivers in time. The limit on a
// batch grows in steps of this size, and does not shrink below it.
const smallBatchBytes = 16 << 10

// maxRequestBytes returns the size limit for the entries of the next request to a follower.
func (p *progress) maxRequestBytes() int {
	if p.mode == probeMode {
		return 0 // A probe may well be rejected, so it carries the minimum of one entry.
	}
	return p.flow.batchBytes
}

func (f *flowControl) growBatch(maxBytes int) {
	f.batchBytes = min(f.batchBytes+smallBatchBytes, maxBytes)
}

func (f *flowControl) shrinkBatch(maxBytes int) {
	minBytes := min(smallBatchBytes, maxBytes)
	f.batchBytes = max(f.batchBytes/2, minBytes)
}

// waitsForMoreEntries reports whether the leader should delay a request, so that later entries can
// join it. One large request costs the follower a single disk write. The delay ends when the batch
// is full, when no request is in flight, or at the next tick.
func (r *Raft) waitsForMoreEntries(p *progress, a AppendEntriesArgs) bool {
	isFull := a.lastIndex() < r.log.lastIndex()
	return !isFull && p.flow.inflight > 0 && !p.flow.batchIsDue
}

// --- Announcing commits ---

// AnnounceCommit sends an early heartbeat to each idle follower that does not know the current
// commitIndex. Reads and watches on that follower may be waiting for the new commitIndex. The
// leader calls AnnounceCommit on every tick. Extra calls lower the latency of those reads and
// watches, at the cost of more messages.
func (r *Raft) AnnounceCommit() {
	if r.state != Leader {
		return
	}
	for _, m := range r.leader.receivers {
		p := r.leader.peers[m.ID]
		// Send a heartbeat only if it would raise the follower's commitIndex. It can do that only
		// up to matchIndex, and only if the leader still has the entry at matchIndex.
		bringsNews := p.matchIndex >= r.log.base && p.flow.sentCommit < min(r.commitIndex, p.matchIndex)
		if bringsNews && p.flow.inflight == 0 {
			r.sendHeartbeat(m.ID, p)
		}
	}
}

// --- Limiting the uncommitted entries ---

// hasRoomFor reports whether the leader may append cmds. A leader that cannot commit must not fill
// its memory with entries. The limit does not apply while nothing is uncommitted, so that even a
// very large command can be appended.
func (r *Raft) hasRoomFor(cmds [][]byte) bool {
	if Index(len(cmds)) > MaxIndex-r.log.lastIndex() {
		return false
	}
	size := 0
	for _, cmd := range cmds {
		size += len(cmd) + entryOverhead
	}
	return r.leader.uncommittedBytes <= 0 || r.leader.uncommittedBytes+size <= r.cfg.MaxUncommittedBytes
}

// releaseUncommittedBytes makes room for new commands when commitIndex is about to rise to
// newCommitIndex. It skips entries of earlier terms, because uncommittedBytes never included them.
func (r *Raft) releaseUncommittedBytes(newCommitIndex Index) {
	for _, e := range r.log.between(r.commitIndex+1, newCommitIndex) {
		if e.Term == r.currentTerm {
			r.leader.uncommittedBytes -= e.size()
		}
	}
}
