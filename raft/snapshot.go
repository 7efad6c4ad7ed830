package raft

// Snapshot describes a snapshot of the state machine (§7, Figure 13). The state itself is in a
// file that the core does not see.
type Snapshot struct {
	Index              Index         // lastIncludedIndex: the snapshot replaces all entries up to it
	Term               Term          // lastIncludedTerm
	Configuration      Configuration // latest configuration as of Index (§7, async-raft#133)
	ConfigurationIndex Index         // the index of its entry
}

// Snapshot returns the server's newest snapshot, made here or received.
func (r *Raft) Snapshot() Snapshot { return r.snapshot }

// NextSnapshot describes the snapshot that the state machine could make now, and how many bytes
// of applied entries it would replace. It returns false if none can be made.
func (r *Raft) NextSnapshot() (s Snapshot, logBytes int, ok bool) {
	c := r.configurations[0]
	switch {
	case r.lastApplied <= r.snapshot.Index, c.index > r.lastApplied:
		return Snapshot{}, 0, false // nothing new is applied, or the configuration as of lastApplied is forgotten
	case r.RemovedAt() != 0:
		// After a restart, the log tells this server that it was removed; a snapshot would not.
		return Snapshot{}, 0, false
	}
	return Snapshot{
		Index: r.lastApplied, Term: r.log.term(r.lastApplied),
		Configuration: c.Configuration, ConfigurationIndex: c.index,
	}, r.appliedBytes, true
}

// Compact reports that a snapshot of this server's state machine is complete. The next Save
// carries it, and the log keeps only TrailingBytes of the entries that it covers. Compact returns
// false, and does nothing, if a leader has sent a newer snapshot meanwhile (hashicorp/raft#248).
func (r *Raft) Compact(s Snapshot) bool {
	if s.Index <= r.snapshot.Index {
		return false
	}
	assert(s.Index <= r.lastApplied, "snapshot through %d, but only %d is applied", s.Index, r.lastApplied)
	r.snapshot = s
	r.appliedBytes = sizeOf(r.log.between(s.Index+1, r.lastApplied))
	keep, room := s.Index, r.cfg.TrailingBytes
	for keep > r.log.base && r.log.entry(keep).size() <= room {
		room -= r.log.entry(keep).size()
		keep--
	}
	r.log.compact(keep)
	r.trace(RuleSnapshotTaken, nobody, s.Index, s.Term)
	return true
}

// incomingSnapshot is the snapshot that a leader is sending. Chunks are accepted only in order
// and from one transfer, so that two files cannot mix (camunda#8381).
type incomingSnapshot struct {
	term   Term // of the leader: another leader's file may differ
	index  Index
	offset uint64 // of the next byte
	size   uint64
}

// receiving reports the progress of the snapshot that the leader is sending. It is zero if that
// leader is gone, or the log has overtaken the snapshot.
func (r *Raft) receiving() Transferred {
	in := r.incoming
	if in.term != r.currentTerm || r.leaderID == nobody || in.index <= r.commitIndex {
		return Transferred{}
	}
	return Transferred{in.offset, in.size}
}

// HandleInstallSnapshot is the receiver of the InstallSnapshot RPC, up to rule 5. If store is
// true, the chunk must be stored before the reply leaves. FinishSnapshot has the other rules.
func (r *Raft) HandleInstallSnapshot(a InstallSnapshotArgs) (rep InstallSnapshotReply, store bool) {
	// InstallSnapshot 1: reply immediately if term < currentTerm.
	if a.Term < r.currentTerm {
		r.trace(RuleSnapshotStale, a.LeaderID, 0, a.Term)
		return InstallSnapshotReply{Term: r.currentTerm}, false
	}
	r.follow(a.Term, a.LeaderID)
	if a.LastIncludedIndex <= r.commitIndex {
		// A late or repeated request: an old snapshot must not undo newer entries
		// (camunda#6092).
		return InstallSnapshotReply{Term: r.currentTerm, Installed: true}, false
	}
	in := &r.incoming
	if a.Term != in.term || a.LastIncludedIndex != in.index {
		if a.Term == in.term && a.LastIncludedIndex < in.index || a.Offset != 0 {
			return InstallSnapshotReply{Term: r.currentTerm}, false // not the first chunk, or of an older transfer
		}
		// InstallSnapshot 2: create new snapshot file if first chunk (offset is 0).
		// InstallSnapshot 5: … discard any existing or partial snapshot with a smaller index.
		*in = incomingSnapshot{term: a.Term, index: a.LastIncludedIndex, size: a.Size}
	}
	if a.Offset != in.offset || a.Size != in.size || len(a.Data) == 0 {
		return InstallSnapshotReply{Term: r.currentTerm, Offset: in.offset}, false
	}
	// InstallSnapshot 3: write data into snapshot file at given offset.
	// InstallSnapshot 4: reply and wait for more data chunks if done is false.
	in.offset += uint64(len(a.Data))
	r.trace(RuleSnapshotChunk, a.LeaderID, a.LastIncludedIndex, a.LastIncludedTerm)
	return InstallSnapshotReply{Term: r.currentTerm, Offset: in.offset}, true
}

// DropIncomingSnapshot reports that a chunk could not be stored, or that the file is corrupt. The
// leader will send the snapshot from its beginning.
func (r *Raft) DropIncomingSnapshot() { r.incoming = incomingSnapshot{} }

// FinishSnapshot reports that a received snapshot is complete, durable and valid. If it returns
// true, the next Save carries the snapshot, and the caller must carry out InstallSnapshot 8:
// "reset state machine using snapshot contents". It returns false if the log has overtaken the
// snapshot.
func (r *Raft) FinishSnapshot(s Snapshot) bool {
	if r.incoming.index <= s.Index {
		r.incoming = incomingSnapshot{}
	}
	keepsLog := r.log.matches(s.Index, s.Term)
	if r.state == Leader || s.Term > r.currentTerm || !r.installSnapshot(s) {
		return false
	}
	r.appliedBytes = 0
	if r.state != Follower && (!keepsLog || r.RemovedAt() > 0) {
		r.becomeFollower(nobody) // it campaigned with the old log, or the snapshot removed it
	}
	r.trace(RuleSnapshotInstalled, nobody, s.Index, s.Term)
	return true
}

// installSnapshot is Figure 13, rules 6 to 8. It returns false, and changes nothing, if all that the
// snapshot covers is already committed.
func (r *Raft) installSnapshot(s Snapshot) bool {
	if s.Index <= r.commitIndex {
		return false
	}
	if r.log.matches(s.Index, s.Term) {
		// InstallSnapshot 6: if existing log entry has same index and term as snapshot's
		// last included entry, retain log entries following it.
		r.log.compact(s.Index)
	} else {
		// InstallSnapshot 7: discard the entire log. With a conflicting tail, the server
		// would refuse every AppendEntries (hashicorp/raft#697).
		r.log.reset(s.Index, s.Term)
		r.logShrank(r.commitIndex)
	}
	r.snapshot, r.commitIndex, r.lastApplied = s, s.Index, s.Index
	r.adoptConfiguration(s)
	return true
}

// adoptConfiguration uses the snapshot's configuration: "load snapshot's cluster configuration"
// (Figure 13, rule 8). Those that follow it in the log remain in use.
func (r *Raft) adoptConfiguration(s Snapshot) {
	configurations := []configurationAt{{s.ConfigurationIndex, s.Configuration}}
	for _, c := range r.configurations {
		if c.index > s.Index && c.index <= r.log.lastIndex() {
			configurations = append(configurations, c)
		}
	}
	r.configurations = configurations
	r.noteMembership(s.Configuration)
	r.trace(RuleConfigAppend, nobody, s.ConfigurationIndex, 0)
}

// outgoingSnapshot is the snapshot that the leader is sending to a peer.
type outgoingSnapshot struct {
	index  Index
	offset uint64 // of the next byte that the peer needs
	size   uint64 // 0 until the first reply

	restarts int // how often the peer lost what it had
	skip     int // heartbeats to wait before the next chunk
}

// maxRestartDoublings bounds the wait of a peer that loses every transfer to some six seconds,
// with the default timers.
const maxRestartDoublings = 7

// resume goes on at the offset that the peer asks for. A peer that loses a transfer may have
// restarted. If it loses one after the other, its disk may be full or broken: the wait doubles
// each time, so that the snapshot is not sent continuously and in vain.
func (s *outgoingSnapshot) resume(offset, size uint64) {
	if offset < s.offset {
		s.skip = 1<<min(s.restarts, maxRestartDoublings) - 1
		s.restarts++
	}
	s.offset, s.size = offset, size
}

// waits reports whether the peer waits for another heartbeat.
func (s *outgoingSnapshot) waits() bool {
	if s == nil || s.skip == 0 {
		return false
	}
	s.skip--
	return true
}

// sendSnapshot sends a chunk of the snapshot: "the leader has already discarded the next log
// entry that it needs to send to a follower" (§7). Once the follower has all chunks, the leader
// asks with each heartbeat whether it has installed them.
func (r *Raft) sendSnapshot(to NodeID, p *progress) {
	switch {
	case p.snapshot == nil || p.snapshot.index < r.snapshot.Index:
		r.probeFrom(p, p.nextIndex)
		p.snapshot = &outgoingSnapshot{index: r.snapshot.Index}
		r.trace(RuleSnapshotSent, to, r.snapshot.Index, r.snapshot.Term)
	case !p.maySend(1):
		return
	}
	if r.disk.durableSnapshot < r.snapshot.Index {
		return // its file is not in place yet
	}
	p.inflight++
	r.send(Call{To: to, InstallSnapshot: &InstallSnapshotArgs{
		Term:              r.currentTerm,
		LeaderID:          r.cfg.ID,
		LastIncludedIndex: r.snapshot.Index,
		LastIncludedTerm:  r.snapshot.Term,
		Offset:            p.snapshot.offset,
		Session:           p.session,
	}})
}

// HandleInstallSnapshotReply continues the transfer, or ends it.
func (r *Raft) HandleInstallSnapshotReply(from NodeID, a InstallSnapshotArgs, rep InstallSnapshotReply) {
	r.receiveTerm(rep.Term)
	p := r.progressOf(from, a.Term)
	if p == nil {
		return
	}
	p.silentTicks = 0
	if a.Session != p.session || p.snapshot == nil {
		return // the reply is to an earlier session
	}
	p.inflight--
	if rep.Installed || rep.Offset > a.Offset {
		p.wait = ackWait{}
	}
	if rep.Installed {
		r.installed(p, a)
		r.trace(RuleSnapshotAccepted, from, a.LastIncludedIndex, a.LastIncludedTerm)
		r.trackCatchUp(p)
		r.advanceCommitIndex()
		return
	}
	// Without progress, the follower refused the chunk or is installing: do not ask at once.
	p.paused = rep.Offset <= a.Offset || rep.Offset >= a.Size
	p.snapshot.resume(min(rep.Offset, a.Size), a.Size)
}

// installed notes that a peer has all entries that the snapshot covers.
func (r *Raft) installed(p *progress, a InstallSnapshotArgs) {
	p.snapshot = nil
	p.matchIndex = max(p.matchIndex, a.LastIncludedIndex)
	r.probeFrom(p, p.matchIndex+1)
}

// HandleInstallSnapshotFailed reports that no reply to a will arrive, or that the file could not
// be read. The leader retries after the next heartbeat.
func (r *Raft) HandleInstallSnapshotFailed(to NodeID, a InstallSnapshotArgs) {
	if p := r.progressOf(to, a.Term); p != nil && p.session == a.Session && p.snapshot != nil {
		p.inflight--
		p.paused, p.wait.failed = true, true
	}
}

// SendsSnapshot reports whether a peer that replies is receiving a snapshot. With a new one, it
// would have to start over.
func (r *Raft) SendsSnapshot() bool {
	if r.state != Leader {
		return false
	}
	for _, m := range r.leader.receivers {
		if p := r.leader.peers[m.ID]; p.snapshot != nil && r.answers(p) {
			return true
		}
	}
	return false
}
