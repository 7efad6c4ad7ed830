package raft

// leaderState is the volatile state on leaders: "reinitialized after election" (Figure 2).
type leaderState struct {
	peers     map[NodeID]*progress // nextIndex[] and matchIndex[], for each receiver
	receivers []Member             // the other servers of Contacts
	sessions  uint64               // the newest session of all peers

	heartbeatElapsed int // ticks since the last heartbeat
	diskSilent       int // ticks, as last reported to DiskSilent
	uncommittedBytes int // size of this term's entries after commitIndex

	reads      readRounds
	transfer   *transfer // nil unless a leadership transfer is in progress
	toldToLead bool      // the target of the newest transfer was sent TimeoutNow

	matches []Index // scratch space of majorityHas
}

// progress is what the leader knows of one other server. While it probes, it sends one
// message at a time, to find where the logs agree; then it sends ahead of the replies (thesis
// §10.2):
//
//	            success
//	        ───────────────▶
//	probing                  sending ahead (probing is false)
//	        ◀───────────────
//	        failure, no reply
//
// If the next entry is no longer in the log, the leader sends a snapshot instead, and probes
// again when the follower has installed it.
type progress struct {
	nextIndex  Index // index of the next log entry to send to that server
	matchIndex Index // index of highest log entry known to be replicated on server

	// session is new whenever probing starts. Replies to an earlier session do not change the
	// indexes: nextIndex has changed since, or the server was removed and added again
	// (etcd-io/raft#349).
	session  uint64
	probing  bool
	inflight int  // messages with entries in this session that wait for their reply
	paused   bool // send no entries before the next heartbeat

	lostEntries bool // that it had acknowledged: it no longer counts, see lostentries.go

	// overdue is set when a tick has passed since the last message with entries. Until then,
	// or until a reply, small batches wait to become one, which costs the follower one write.
	overdue bool

	// batchBytes bounds the next message. It halves when a message fails, and grows with each
	// success: on a slow link, large messages would always miss their deadline.
	batchBytes int
	heartbeats int // heartbeats that wait for their reply

	silentTicks int    // since its last reply (thesis §6.2)
	ackedRound  uint64 // newest read round that it acknowledged (thesis §6.4)
	sentCommit  Index  // commitIndex that it was sent, as far as its log goes

	wait       ackWait // see checkStall
	largeUntil Index   // the last entry of the newest message larger than batchGrowth

	snapshot *outgoingSnapshot // nil if it is sent entries

	// A learner catches up in rounds: each ends where the log ended when the round began
	// (thesis §4.2.1).
	roundTarget Index
	roundTicks  int
	caughtUp    bool
}

// progressOf returns what the leader knows of a peer that it called in a term. It is nil if
// the server no longer leads that term, or has dropped the peer, or if the peer lost entries.
func (r *Raft) progressOf(peer NodeID, called Term) *progress {
	if r.state != Leader || called != r.currentTerm {
		return nil
	}
	if p := r.leader.peers[peer]; p != nil && !p.lostEntries {
		return p
	}
	return nil
}

// addPeers lists the receivers, and starts to probe new members at the end of the log. A
// server that was removed and is added again counts as new, whatever it had acknowledged
// (etcd-io/raft#349).
func (r *Raft) addPeers() {
	l, known := r.leader, r.leader.peers
	l.receivers, l.peers = nil, map[NodeID]*progress{}
	for _, m := range r.Contacts().Members {
		if m.ID == r.cfg.ID {
			continue
		}
		p := known[m.ID]
		if p == nil {
			p = &progress{roundTarget: r.log.lastIndex(), batchBytes: r.cfg.MaxBatchBytes}
			// nextIndex is "initialized to leader last log index + 1" (Figure 2). A new leader
			// has just appended an entry there.
			r.probeFrom(p, r.log.lastIndex())
		}
		p.overdue = true // a removed server must get the change before it is committed
		l.receivers, l.peers[m.ID] = append(l.receivers, m), p
	}
}

// probeFrom begins a new session.
func (r *Raft) probeFrom(p *progress, next Index) {
	r.leader.sessions++
	p.session, p.nextIndex = r.leader.sessions, next
	p.probing, p.inflight = true, 0
}

// batchGrowth is what a success adds to batchBytes, and its lower bound.
const batchGrowth = 16 << 10

// answered notes that a got its reply, or never will.
func (p *progress) answered(a AppendEntriesArgs) {
	if len(a.Entries) == 0 && p.heartbeats > 0 { // 0 if the peer was added again since
		p.heartbeats--
	}
}

// answers reports whether a peer seems to be up: then it replies to each heartbeat.
func (r *Raft) answers(p *progress) bool { return r.repliedWithin(2, p) }

// repliedWithin reports whether a peer has replied within that many election timeouts.
func (r *Raft) repliedWithin(timeouts int, p *progress) bool {
	return !p.lostEntries && p.silentTicks < timeouts*r.cfg.ElectionTicks
}

// maySend reports whether another message with entries may leave.
func (p *progress) maySend(maxInflight int) bool {
	if p.probing {
		maxInflight = 1
	}
	return !p.paused && p.inflight < maxInflight
}
