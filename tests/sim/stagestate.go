package sim

import (
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file exports the state of a Stage's servers as data, which the playground's web UI draws.
// Fields with the JSON name "-" are only for Go code, such as package play.

// ServerState is the state of a server at one moment. For a running server it is read from the core,
// because the checker's copy of that state is out of date once a check has failed.
type ServerState struct {
	Number int          `json:"-"`
	Name   string       `json:"name"`
	Role   string       `json:"role"` // the name of a raft.State, "down" or "wiped"
	Term   raft.Term    `json:"term"`
	Vote   raft.NodeID  `json:"vote,omitempty"`
	Votes  int          `json:"votes,omitempty"`  // the number of votes that a candidate has
	Quorum int          `json:"quorum,omitempty"` // the size of a majority in the server's configuration
	Voter  bool         `json:"-"`                // whether it is a voter in its own configuration
	Log    []EntryState `json:"log"`              // all entries, starting at index 1
	Commit raft.Index   `json:"commit"`
	Disk   DurableState `json:"disk"`
	Peers  []PeerState  `json:"peers,omitempty"` // a leader's followers
	Slow   bool         `json:"slow,omitempty"`  // whether its disk is slow

	LastApplied raft.Index `json:"lastApplied,omitempty"`

	Snapshot raft.Index    `json:"snapshot,omitempty"` // the last index that its snapshot covers
	Applied  []string      `json:"applied,omitempty"`  // the contents of its state machine, such as x=1
	Voters   []raft.NodeID `json:"voters,omitempty"`   // the voters in its configuration
	Standing string        `json:"standing,omitempty"` // "learner", "removed" or "no member", unless it is a voter
	Timer    TimerState    `json:"timer,omitzero"`     // zero unless its election timer runs

	MayCampaign     bool `json:"mayCampaign,omitempty"`  // whether it is a voter, or does not know that its removal is committed
	IsTransferring  bool `json:"transferring,omitempty"` // whether it is transferring its leadership
	IsReconfiguring bool `json:"-"`                      // whether a change of the members is queued, or not known to be committed
}

// IsUp reports whether the server is running.
func (n ServerState) IsUp() bool { return n.Role != "down" && n.Role != "wiped" }

// IsLeader reports whether the server acts as a leader, in any term.
func (n ServerState) IsLeader() bool { return n.Role == raft.Leader.String() }

// IsCandidate reports whether the server is a candidate. A pre-candidate is none.
func (n ServerState) IsCandidate() bool { return n.Role == raft.Candidate.String() }

// HasVoter reports whether the named server is a voter in the configuration of n.
func (n ServerState) HasVoter(name string) bool { return slices.Contains(n.Voters, raft.NodeID(name)) }

// TimerState describes an election timer, in ticks.
type TimerState struct {
	Left    int  `json:"left"`
	Timeout int  `json:"timeout"`
	IsLong  bool `json:"-"` // whether Timeout exceeds every usual election timeout
}

// EntryState describes a log entry.
type EntryState struct {
	Term  raft.Term `json:"t"`
	Text  string    `json:"c,omitempty"`     // a command such as x=1, or "members" for a configuration
	Retry bool      `json:"retry,omitempty"` // whether an earlier entry has the same request of the same session
}

// DurableState is the part of a server's state that would survive a power cut.
type DurableState struct {
	Term raft.Term   `json:"term"`
	Vote raft.NodeID `json:"vote,omitempty"`
	Log  []raft.Term `json:"log"`
	Lags bool        `json:"-"` // whether the state in memory differs from this state
}

// PeerState is what a leader knows about a follower.
type PeerState struct {
	Name  raft.NodeID `json:"name"`
	Next  raft.Index  `json:"next"`
	Match raft.Index  `json:"match"`
	Voter bool        `json:"-"`
}

// State returns the full state of a server. A server that is down shows what its disk holds.
func (s *Stage) State(number int) ServerState {
	n := s.node(number)
	durable := &n.diskModel.durable
	state := ServerState{
		Number: number,
		Name:   string(n.id),
		Role:   choose(n.wiped, "wiped", "down"),
		Term:   durable.term,
		Vote:   durable.votedFor,
		Slow:   n.logStalled || n.snapshotsStalled,
		Disk:   DurableState{Term: durable.term, Vote: durable.votedFor, Log: []raft.Term{}},
	}
	for _, e := range durable.entries {
		state.Disk.Log = append(state.Disk.Log, e.term)
	}
	log := durable.entries
	state.Snapshot = durable.snapshot
	if n.up {
		state.Applied = contentsOf(n.store)
		s.describeCore(&state, n)
		log = s.wholeLog(n)
		sameVote := durable.term == state.Term && durable.votedFor == state.Vote
		state.Disk.Lags = !sameVote || !slices.Equal(durable.entries, log)
	}
	state.Log = make([]EntryState, len(log))
	for k, e := range log {
		state.Log[k] = EntryState{Term: e.term, Text: s.entryText(e), Retry: s.isRetry(e, log[:k])}
	}
	return state
}

// describeCore fills in state from the memory of n, a running server. It leaves out the log.
func (s *Stage) describeCore(state *ServerState, n *node) {
	core := n.replica.Raft()
	st := core.Status()
	state.Role = st.State.String()
	state.Term, state.Vote = st.Term, st.VotedFor
	state.Votes = len(st.Votes)
	state.Commit = st.CommitIndex
	state.LastApplied = st.LastApplied
	state.Snapshot = st.SnapshotIndex
	state.IsTransferring = core.Transferring()

	state.Quorum = st.Configuration.Quorum()
	for _, m := range st.Configuration.Members {
		if m.Role == raft.Voter {
			state.Voters = append(state.Voters, m.ID)
		}
	}
	state.Voter = st.Configuration.IsVoter(st.ID)
	state.Standing = standingOf(st)
	knowsRemovalCommitted := st.RemovedAt > 0
	removalMayBeUndone := state.Standing == "removed" && !knowsRemovalCommitted
	state.MayCampaign = (state.Voter && !knowsRemovalCommitted) || removalMayBeUndone
	// The configuration at index 1 founds the cluster, so it is no change.
	changeUncommitted := st.ConfigurationIndex > max(st.CommitIndex, 1)
	state.IsReconfiguring = changeUncommitted || n.process.operatorRequests > 0

	if st.State != raft.Leader {
		const usualTimeoutLimit = 2 * electionTicks // The usual timeouts are shorter than this.
		elapsed, timeout := core.ElectionTimer()
		state.Timer = TimerState{Left: timeout - elapsed, Timeout: timeout, IsLong: timeout >= usualTimeoutLimit}
	}
	for _, p := range st.Peers {
		state.Peers = append(state.Peers, PeerState{
			Name:  p.ID,
			Next:  s.nextIndex(st.Term, p),
			Match: p.MatchIndex,
			Voter: st.Configuration.IsVoter(p.ID),
		})
	}
}

// wholeLog returns a running server's log from index 1. The server may have discarded the entries that
// its snapshot covers, so they are taken from its simulated disk, or else from the checker's committed entries.
func (s *Stage) wholeLog(n *node) []entryID {
	core := n.replica.Raft()
	st := core.Status()
	checker := s.w.checker
	covered := min(st.SnapshotIndex, checker.lastCommitted())
	log := entryIDsOf(checker.committed[:covered])
	// A core with a bug can commit two entries at one index, so the server's own entries take precedence.
	disk := &n.diskModel.submitted
	copy(log, disk.entries[:min(disk.snapshot, disk.last())])
	for _, e := range core.LogEntries(st.SnapshotIndex+1, st.LastIndex) {
		log = append(log, entryIDOf(e))
	}
	return log
}

// nextIndex returns a follower's nextIndex as Figure 2 defines it, where only a reply advances it. The
// core pipelines entries, so its own nextIndex is already past the entries in flight.
func (s *Stage) nextIndex(term raft.Term, p raft.PeerStatus) raft.Index {
	next := p.NextIndex
	requests := Select{Label: "AppendEntries", Term: term}.filter(s.requests)
	for _, request := range requests {
		if request.to.id == p.ID && !request.isAnswered {
			next = min(next, request.Index)
		}
	}
	return max(next, p.MatchIndex+1)
}

// standingOf returns the text for ServerState.Standing.
func standingOf(st raft.Status) string {
	_, isMember := st.Configuration.Member(st.ID)
	switch {
	case st.RemovedAt > 0:
		return "removed"
	case st.Configuration.IsVoter(st.ID):
		return ""
	case isMember:
		return "learner"
	}
	return choose(st.WasMember, "removed", "no member")
}

// contentsOf returns a store's keys and values as texts such as x=1. It omits the values that were
// made up for the initial logs.
func contentsOf(store *kvstore.Store) (pairs []string) {
	entries, _ := store.List("", "") // The empty arguments select all keys.
	for e := range entries {
		if !isMadeUpValue(e.Value) {
			pairs = append(pairs, e.Key+"="+e.Value)
		}
	}
	return pairs
}

// isRetry reports whether entry e holds a write of a session that is also among the earlier entries.
func (s *Stage) isRetry(e entryID, earlier []entryID) bool {
	cmd := s.w.clients.ledger.commands[e.sum]
	isSame := func(other entryID) bool { return other.sum == e.sum }
	return cmd != nil && cmd.op.session.id > 0 && slices.ContainsFunc(earlier, isSame)
}

// entryText returns the EntryState.Text of an entry.
func (s *Stage) entryText(e entryID) string {
	cmd := s.w.clients.ledger.commands[e.sum]
	if e.kind == raft.EntryCommand && cmd != nil {
		switch cmd.op.kind {
		case opSet:
			return cmd.op.key + "=" + cmd.op.value
		case opDel:
			return "del " + cmd.op.key
		case opOpenSession:
			return "open"
		}
	}
	return choose(e.kind == raft.EntryConfiguration, "members", "")
}
