package server

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"dbdb/cmd/dbdb/internal/replay"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// A cluster that was created from --peers is *forming* until a majority of that list are voters. Its
// founder rejects writes meanwhile, because it alone would store them.
//
// No other node knows this rule, so none may lead. The founder ensures that by withholding its log:
// a learner without a log is never promoted and cannot campaign, whatever its flags.
// The founder thus stays the only voter, until one configuration entry gives the cluster its majority:
//
//   - If the majority is two, the founder sends its log to the listed learners, and Raft promotes one.
//   - Otherwise it waits until enough listed learners run, and then calls promoteTogether. Raft
//     would promote them one by one, and the first could take over before the last was a voter.
//
// This file enforces the rule. forming_probe.go finds out which of the listed nodes have joined.

// formation is the founder's state while its cluster is forming.
type formation struct {
	peers  []string               // the HTTP addresses in --peers, without the founder's
	listed sync.Map               // has the raft.NodeID of each member that is known to be one of peers
	why    atomic.Pointer[string] // a message that tells the operator which nodes are missing
	ended  atomic.Bool
}

// size returns the number of nodes in --peers, including the founder.
func (f *formation) size() int { return len(f.peers) + 1 }

func (f *formation) majority() int { return f.size()/2 + 1 }

// raftPromotes reports whether a single promotion ends the formation.
func (f *formation) raftPromotes() bool { return f.majority() == 2 }

func (f *formation) maySendLog(to raft.NodeID) bool {
	if f.ended.Load() {
		return true
	}
	_, listed := f.listed.Load(to)
	return listed && f.raftPromotes()
}

// loadFormation returns nil unless the directory belongs to the founder of a forming cluster.
func loadFormation(dir *wal.Dir, restored raft.Restored) (*formation, error) {
	peers, err := dir.AwaitedPeers()
	if err != nil || len(peers) == 0 {
		return nil, err
	}
	if hasFormed(restored.Snapshot, restored.Entries) {
		return nil, dir.ClearAwaitedPeers()
	}
	return &formation{peers: peers}, nil
}

// hasFormed reports whether a part of the founder's log shows that the formation has ended: it has a second
// voter, or a command. A stored log with a command has served clients, so its cluster must keep serving them, even
// with a single voter.
func hasFormed(snapshot raft.Snapshot, entries []raft.Entry) bool {
	return snapshot.Configuration.Voters() > 1 || slices.ContainsFunc(entries, func(e raft.Entry) bool {
		if e.Kind != raft.EntryConfiguration {
			return e.Kind == raft.EntryCommand
		}
		c, _ := raft.DecodeConfiguration(e.Data) // the WAL has validated it
		return c.Voters() > 1
	})
}

// formingLog ends the formation as soon as the log has a second voter. A later removal of members
// therefore cannot bring the formation back.
type formingLog struct {
	timedLog
	dir       *wal.Dir
	formation *formation
}

func (l formingLog) Save(saves ...raft.Save) error {
	err := l.timedLog.Save(saves...)
	if err != nil || l.formation.ended.Load() {
		return err
	}
	if !slices.ContainsFunc(saves, func(s raft.Save) bool { return hasFormed(s.Snapshot, s.Entries) }) {
		return nil
	}
	l.formation.ended.Store(true)
	return l.dir.ClearAwaitedPeers()
}

var errWithheld = errors.New("the log is withheld while the cluster is forming")

// formingTransport withholds the log. To Raft, the learners seem to be down.
type formingTransport struct {
	yieldingTransport
	formation *formation
}

// Configure recognizes the members that advertise their listed address. They need not wait for a
// probe.
func (t formingTransport) Configure(c raft.Configuration) {
	for _, m := range c.Members {
		if slices.Contains(t.formation.peers, m.HTTPAddr) {
			t.formation.listed.Store(m.ID, true)
		}
	}
	t.Client.Configure(c)
}

func (t formingTransport) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	if !t.formation.maySendLog(to) {
		done(raft.AppendEntriesReply{}, errWithheld)
		return
	}
	t.Client.AppendEntries(to, a, done)
}

func (t formingTransport) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	if !t.formation.maySendLog(to) {
		done(raft.InstallSnapshotReply{}, errWithheld)
		return
	}
	t.Client.InstallSnapshot(to, a, done)
}

// promoteTogether appends one configuration in which all these learners are voters, and returns the
// new log. It changes nothing if one of them has been removed meanwhile.
//
// Raft changes one voter at a time, so that the old and the new configuration cannot elect two leaders
// (thesis §4.1). This larger step is safe too: the founder is the only old voter, and it has durably
// left the old configuration before any other node can learn of the new one.
func promoteTogether(dir *wal.Dir, restored raft.Restored, learners []raft.NodeID) (raft.Restored, error) {
	c := replay.Configuration(restored)
	c.Members = slices.Clone(c.Members)
	for _, id := range learners {
		k := slices.IndexFunc(c.Members, func(m raft.Member) bool { return m.ID == id })
		if k < 0 {
			return restored, nil
		}
		c.Members[k].Role = raft.Voter
	}
	last, _ := replay.LastEntry(restored)
	term := restored.Term + 1
	entry := raft.Entry{Index: last + 1, Term: term, Kind: raft.EntryConfiguration, Data: c.Encode()}
	save := raft.Save{Seq: 1, Term: term, Entries: []raft.Entry{entry}}
	return restored.After(save), dir.Log().Save(save)
}
