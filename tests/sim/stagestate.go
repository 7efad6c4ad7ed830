package sim

import (
	"slices"

	"dbdb/raft"
)

// This file exports the state of a Stage's servers as data, which the playground's web UI draws. A
// first reading can skip it.

// ServerState is the state of a server at one moment. For a running server it is read from the core,
// because the checker's view is out of date once a check has failed.
type ServerState struct {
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
	Peers  []PeerState  `json:"-"`              // a leader's followers
	Slow   bool         `json:"slow,omitempty"` // whether its disk is slow
}

// EntryState describes a log entry.
type EntryState struct {
	Term raft.Term `json:"t"`
	Text string    `json:"c,omitempty"` // a command such as x=1, or "members" for a configuration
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
	Match raft.Index
	Voter bool
}

// State returns the full state of a server.
func (s *Stage) State(number int) ServerState {
	n := s.node(number)
	durable := &n.model.durable
	state := ServerState{
		Name: string(n.id),
		Role: choose(n.wiped, "wiped", "down"),
		Term: durable.term,
		Vote: durable.votedFor,
		Slow: n.logStalled || n.snapshotsStalled,
		Disk: DurableState{Term: durable.term, Vote: durable.votedFor, Log: []raft.Term{}},
	}
	for _, e := range durable.log {
		state.Disk.Log = append(state.Disk.Log, e.term)
	}
	log := durable.log
	if n.up {
		log = s.describeCore(&state, n.replica.Raft())
		state.Disk.Lags = durable.term != state.Term || durable.votedFor != state.Vote || !slices.Equal(durable.log, log)
	}
	state.Log = make([]EntryState, len(log))
	for k, e := range log {
		state.Log[k] = EntryState{e.term, s.entryText(e)}
	}
	return state
}

// describeCore fills in state from a running server's memory. It returns the server's whole log,
// including the entries that the snapshot covers.
func (s *Stage) describeCore(state *ServerState, core *raft.Raft) []entryID {
	st := core.Status()
	state.Role = st.State.String()
	state.Term, state.Vote = st.Term, st.VotedFor
	state.Commit = st.CommitIndex
	state.Votes = len(st.Votes)
	state.Quorum = st.Configuration.Quorum()
	state.Voter = st.Configuration.IsVoter(st.ID)
	for _, p := range st.Peers {
		state.Peers = append(state.Peers, PeerState{p.MatchIndex, st.Configuration.IsVoter(p.ID)})
	}
	committed := s.w.check.committed
	log := entryIDsOf(committed[:min(int(st.SnapshotIndex), len(committed))])
	for _, e := range core.LogEntries(st.SnapshotIndex+1, st.LastIndex) {
		log = append(log, entryIDOf(e))
	}
	return log
}

// entryText returns the EntryState.Text of an entry.
func (s *Stage) entryText(e entryID) string {
	if cmd := s.w.clients.commands[e.sum]; e.kind == raft.EntryCommand && cmd != nil {
		switch cmd.op.kind {
		case opSet:
			return cmd.op.key + "=" + cmd.op.value
		case opDel:
			return "del " + cmd.op.key
		case opOpen:
			return "open"
		}
	}
	return choose(e.kind == raft.EntryConfiguration, "members", "")
}

// IsCut reports whether messages from one server to another are blocked.
func (s *Stage) IsCut(from, to int) bool { return s.w.network.cut[from-1][to-1] }
