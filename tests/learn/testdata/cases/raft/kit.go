package raft

// The judge compiles the files of this folder into package raft. Their names begin with "lab", so
// that they do not collide with a student's.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/learn/lab"
)

// labSetup describes n1 at the start of a case.
type labSetup struct {
	log      []Term // of the entries from index 1 on
	term     Term   // default: that of the last entry
	vote     NodeID
	commit   Index
	base     Index   // of its log
	trailing Index   // entries after base that the snapshot covers too
	voters   int     // default 3
	learners int     // they follow the voters
	outside  bool    // n1 is a learner, and the voters begin with n2
	changes  []Index // entries that hold a configuration, beside the first
	leaving  bool    // a leader's last entry removes the last member, instead of holding a command

	change func(*Configuration) // what each of changes does; default: it adds a learner
}

type labRand struct{}

func (labRand) IntN(int) int { return 0 }

func labID(n int) NodeID { return NodeID("n" + string(rune('0'+n))) }

func (s labSetup) members() (c Configuration) {
	first := 1
	if s.outside {
		c.Members, first = []Member{{ID: "n1", Role: Learner}}, 2
	}
	voters := cmp.Or(s.voters, 3)
	for k := range voters + s.learners {
		m := Member{ID: labID(first + k)}
		if k < voters {
			m.Role = Voter
		}
		c.Members = append(c.Members, m)
	}
	return c
}

// entries returns a log with these terms. Equal index and term make equal entries.
func (s labSetup) entries(terms []Term) (entries []Entry) {
	for k, term := range terms {
		e := Entry{Index: Index(k + 1), Term: term, Kind: EntryCommand, Data: []byte{byte(k), byte(term)}}
		switch {
		case k == 0:
			e.Kind, e.Data = EntryConfiguration, s.members().Encode()
		case slices.Contains(s.changes, e.Index):
			c := s.members().with(Member{ID: labID(3 + k), RaftAddr: e.String()})
			if s.change != nil {
				c = s.members()
				s.change(&c)
			}
			e.Kind, e.Data = EntryConfiguration, c.Encode()
		}
		entries = append(entries, e)
	}
	return entries
}

func labSnapshot(entries []Entry) (s Snapshot) {
	for _, e := range entries {
		s.Index, s.Term = e.Index, e.Term
		if e.Kind == EntryConfiguration {
			s.Configuration, _ = DecodeConfiguration(e.Data)
			s.ConfigurationIndex = e.Index
		}
	}
	return s
}

// labElapsed is on the election timer when a case begins.
const labElapsed = 7

// follower starts the server. It has applied nothing after its snapshot.
func (s labSetup) follower() *Raft {
	entries := s.entries(s.log)
	disk := Restored{Term: max(s.term, labLast(s.log)), VotedFor: s.vote, Snapshot: labSnapshot(entries[:s.base]), Entries: entries[s.base:]}
	if s.trailing > 0 { // the first entry on disk becomes the base
		disk.Snapshot, disk.Entries = labSnapshot(entries[:s.base+s.trailing]), entries[s.base-1:]
	}
	r := New(Config{ID: "n1", Rand: labRand{}, NoPreVote: true, TrailingBytes: -1}, disk)
	r.setCommitIndex(max(s.commit, r.snapshot.Index))
	r.electionElapsed = labElapsed
	return r
}

// candidate has not counted its own vote yet.
func (s labSetup) candidate() *Raft {
	r := s.follower()
	r.becomeCandidate(false)
	r.takeSave()
	r.effects, r.disk.durableTerm, r.electionElapsed = Effects{}, r.currentTerm, labElapsed
	return r
}

// leader leads the next term. Its log ends with its no-op and some commands, and is durable.
func (s labSetup) leader(commands int) *Raft {
	r := s.candidate()
	r.becomeLeader()
	for k := range commands {
		if c := r.Configuration(); s.leaving && k == commands-1 {
			labPropose(r, c.without(c.Members[len(c.Members)-1].ID))
		} else {
			r.appendAsLeader(EntryCommand, []byte("x=1"))
		}
	}
	r.takeSave()
	r.effects, r.disk.durableIndex = Effects{}, r.log.lastIndex()
	return r
}

// labLarge are terms and indexes beyond those of the small logs. They expose comparisons that pack
// two numbers into one, or that lose bits in a conversion.
var labLarge = []uint64{2, 5000, 1<<32 + 1, 1 << 60, 1<<60 + 1}

// labEndingAt returns a follower whose log ends with this entry, which a snapshot covers.
func labEndingAt(index Index, term, currentTerm Term) *Raft {
	s := Snapshot{Index: index, Term: term, Configuration: labSetup{}.members(), ConfigurationIndex: 1}
	r := New(Config{ID: "n1", Rand: labRand{}, NoPreVote: true}, Restored{Term: currentTerm, Snapshot: s})
	r.electionElapsed = labElapsed
	return r
}

// labPropose makes a leader commit its log, as it must before a change, and append a configuration.
func labPropose(r *Raft, c Configuration) {
	r.setCommitIndex(r.log.lastIndex())
	r.appendConfiguration(c)
}

func labLast(log []Term) Term {
	if len(log) == 0 {
		return 0
	}
	return log[len(log)-1]
}

// labLogs returns all logs of terms 1 to 3 up to a length, the short ones first.
func labLogs(longest int) [][]Term {
	logs := [][]Term{{1}}
	for k := 0; len(logs[k]) < longest; k++ {
		for term := labLast(logs[k]); term <= 3; term++ {
			logs = append(logs, append(slices.Clone(logs[k]), term))
		}
	}
	return logs
}

// labServers calls f with small logs: uncommitted, committed, and at last partly compacted.
func labServers(longest int, f func(labSetup)) {
	for _, log := range labLogs(longest) {
		f(labSetup{log: log})
		f(labSetup{log: log, commit: Index(len(log)+1) / 2})
	}
	for _, log := range labLogs(longest)[1:] {
		for base := 2; base <= len(log); base++ {
			f(labSetup{log: log, base: Index(base)})
		}
	}
}

// labPair is the log of a follower and that of a leader. They agree up to common.
type labPair struct {
	follower, leader []Term
	common           Index
	term             Term // the lowest that the leader can have
}

// labPairs returns all pairs of logs that satisfy Log Matching, the short ones first.
func labPairs(longest int) (pairs []labPair) {
	for _, follower := range labLogs(longest) {
		for _, leader := range labLogs(longest) {
			p, possible := labPair{follower, leader, 0, labLast(leader)}, true
			for k := range min(len(follower), len(leader)) {
				if follower[k] == leader[k] {
					possible = possible && p.common == Index(k)
					p.common++
				}
			}
			if int(p.common) < len(follower) && labLast(follower) >= p.term {
				p.term = labLast(follower) + 1
			}
			if possible {
				pairs = append(pairs, p)
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b labPair) int { return len(a.follower) + len(a.leader) - len(b.follower) - len(b.leader) })
	return pairs
}

// labRequest is an AppendEntries of n2 with the entries after prev, up to last.
func labRequest(term Term, log []Entry, prev, last, commit Index) AppendEntriesArgs {
	a := AppendEntriesArgs{Term: term, LeaderID: "n2", PrevLogIndex: prev, Entries: slices.Clone(log[prev:last]), LeaderCommit: commit}
	if prev > 0 {
		a.PrevLogTerm = log[prev-1].Term
	}
	return a
}

func labRequestText(a AppendEntriesArgs) string {
	return fmt.Sprintf("PrevLogIndex %d, PrevLogTerm %d, Entries %s, LeaderCommit %d", a.PrevLogIndex, a.PrevLogTerm, labEntries(a.Entries), a.LeaderCommit)
}

func labEntries(entries []Entry) string {
	words := make([]string, len(entries))
	for k, e := range entries {
		if words[k] = e.String(); e.Kind == EntryConfiguration && e.Index > 1 {
			words[k] += "(configuration)"
		}
	}
	return "[" + strings.Join(words, " ") + "]"
}

func labLog(r *Raft) string {
	if r.log.base > 0 {
		return fmt.Sprintf("%s after a snapshot through %d@%d", labEntries(r.log.entries), r.log.base, r.log.baseTerm)
	}
	return labEntries(r.log.entries)
}

func labName(id NodeID) string { return cmp.Or(string(id), "nobody") }

func labMembers(c Configuration) string {
	var names []string
	for _, m := range c.Members {
		names = append(names, string(m.ID)+labIf(m.Role == Voter, "", " (no voter)"))
	}
	return strings.Join(names, ", ")
}

func labConfigurations(r *Raft) string {
	var all []string
	for _, c := range r.configurations {
		version := labIf(c.Version > 0, fmt.Sprintf(" of version %d", c.Version), "")
		all = append(all, fmt.Sprintf("at %d {%s}%s", c.index, labMembers(c.Configuration), version))
	}
	return strings.Join(all, ", ")
}

func labVotes(r *Raft) (ids []NodeID) {
	for _, m := range r.Configuration().Members {
		if r.candidate != nil && r.candidate.votes[m.ID] && m.Role == Voter {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func labIf(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// labGiven describes the server. It introduces what a student may not have reached yet.
func labGiven(t *lab.Trial, r *Raft) {
	t.Given("n1 is a %v with currentTerm %d, votedFor %s, commitIndex %d and the log %s.", r.state, r.currentTerm, labName(r.votedFor), r.commitIndex, labLog(r))
	if r.log.base > 0 {
		t.Given("The snapshot has replaced the entries up to %d: r.log.base is %[1]d, and len(r.log.entries) is %d.", r.log.base, len(r.log.entries))
	}
	if r.snapshot.Index > r.log.base {
		t.Given("Its newest snapshot goes further, through index %d: the log keeps some entries that it covers.", r.snapshot.Index)
	}
	if c := r.Configuration(); len(c.Members) != 3 || c.Voters() != 3 {
		t.Given("The members are %s.", cmp.Or(labMembers(c), "unknown"))
	}
	if id := labLeaving(r); id != nobody {
		t.Given("Its last entry removes %s, which stays in r.leader.peers until that entry is committed.", id)
	}
}

// labLeaving returns the peer whose removal is pending, if any. The leader still replicates to it.
func labLeaving(r *Raft) NodeID {
	if r.leader != nil {
		for _, m := range r.leader.receivers {
			if _, is := r.Configuration().Member(m.ID); !is {
				return m.ID
			}
		}
	}
	return nobody
}

// labReasons says why a part of the state must be as in the reference.
type labReasons map[string]string

// labSee observes the state of the server, except the parts with the reason "-".
func labSee(t *lab.Trial, r *Raft, why labReasons) {
	see := func(name string, value any, otherwise string) {
		if why[name] != "-" {
			t.See(name, value, cmp.Or(why[name], otherwise, "This function must not change that: other rules depend on it."))
		}
	}
	see("currentTerm", r.currentTerm, "")
	see("votedFor", labName(r.votedFor), "")
	see("role", r.state, "")
	see("known leader", labName(r.leaderID), "")
	see("votes", labVotes(r), "")
	see("election timer", labIf(r.electionElapsed == 0, "reset", "keeps running"), "Reset the election timer only where Figure 2 says so. Each needless reset can delay an election.")
	see("log", labLog(r), "")
	see("commitIndex", r.commitIndex, "")
	see("lastApplied", r.lastApplied, "The caller applies committed entries. If lastApplied moves without that, the state machine misses them.")
	see("durableIndex", r.disk.durableIndex, labUseHelpers)
	see("to save", fmt.Sprintf("entries from %d, truncation at %d", r.log.unsavedFrom, r.log.truncateFrom), labUseHelpers)
	see("configurations", labConfigurations(r), labUseHelpers)
	see("role state", fmt.Sprintf("r.candidate set: %v, r.leader set: %v", r.candidate != nil, r.leader != nil), "Do not assign r.state. The functions that change the role also replace the state that belongs to it.")
	if r.leader != nil {
		see("uncommitted bytes", r.leader.uncommittedBytes, labUseHelpers)
	}
}

const labUseHelpers = "Change the log only with r.append and r.truncate, and commitIndex only with r.setCommitIndex. They also update what depends on it."
