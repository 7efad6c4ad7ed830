package raft

import (
	"fmt"

	"dbdb/tests/study/learn/lab"
)

func init() {
	lab.Register("useConfigurations", labUseConfigurations)
	lab.Register("dropConfigurations", labDropConfigurations)
	lab.Register("mayChangeConfiguration", labMayChangeConfiguration)
}

// labChanges calls f with logs of commands and configurations, shortest first. The last logs have
// changes that add no member.
func labChanges(f func(labSetup)) {
	lab.Sequences([]bool{true, false}, 4, func(areChanges []bool) {
		s := labSetup{log: []Term{1, 2}}
		for _, isChange := range areChanges {
			s.log = append(s.log, 2)
			if isChange {
				s.changes = append(s.changes, Index(len(s.log)))
			}
		}
		f(s)
	})
	for _, change := range []func(*Configuration){
		func(c *Configuration) { *c = c.without("n3") },
		func(c *Configuration) { *c = c.without("n1") },
		func(c *Configuration) { c.Version++ },
		func(c *Configuration) { c.Members[1].RaftAddr = "elsewhere" },
	} {
		f(labSetup{log: []Term{1, 2, 2, 2}, changes: []Index{3}, change: change})
	}
}

// labManyChanges returns a long log with many configurations. The last is at its very end.
func labManyChanges() labSetup {
	s := labSetup{log: labLongLog(2), change: func(c *Configuration) { c.Members[1].RaftAddr += "x" }}
	for k := range Index(20) {
		s.changes = append(s.changes, 3+k)
	}
	s.changes = append(s.changes, labMany+1)
	return s
}

// --- useConfigurations ---

func labUseConfigurations(c *lab.Cases) {
	// try starts a follower with the first known entries of the whole log, and appends the rest.
	try := func(whole labSetup, known, commit Index) {
		c.Try(func(t *lab.Trial) {
			s := whole
			s.log = whole.log[:known]
			s.term = 2
			s.commit = commit
			r := s.follower()
			labGiven(t, r)
			t.Given("Its configurations are: %s.", labConfigurations(r))

			entries := whole.entries(whole.log)[known:]
			r.log.append(entries...)
			step := fmt.Sprintf("It appends %s, and passes them to useConfigurations.", labEntries(entries))
			t.Call(step, func() { r.useConfigurations(entries) })

			labSee(t, r, labReasons{
				"bookkeeping": labIgnore,
				"configurations": "A server uses a configuration as soon as it is in its log, committed or not (§6). " +
					"Add each one, whatever it changes, in order and with the index of its entry, " +
					"and keep the earlier ones: the server may not know yet which are committed.",
			})
		})
	}
	labChanges(func(whole labSetup) {
		for known := len(whole.log); known >= 0; known-- {
			try(whole, Index(known), Index(known))
			try(whole, Index(known), 0)
		}
	})
	try(labManyChanges(), 1, 1)
}

// --- dropConfigurations ---

func labDropConfigurations(c *lab.Cases) {
	try := func(s labSetup, from Index) {
		c.Try(func(t *lab.Trial) {
			r := s.follower()
			labGiven(t, r)
			t.Given("Its configurations are: %s.", labConfigurations(r))

			r.log.truncate(from)
			step := fmt.Sprintf("It deletes its entries from index %d on: dropConfigurations(%[1]d).", from)
			t.Call(step, func() { r.dropConfigurations(from) })

			because := fmt.Sprintf(
				"Drop every configuration at index %d or later, and keep all earlier ones, "+
					"whether or not this server knows that they are committed. "+
					"Otherwise it counts majorities among members that its log does not have.",
				from)
			labSee(t, r, labReasons{"bookkeeping": labIgnore, "configurations": because})
		})
	}
	labChanges(func(s labSetup) {
		committed := max(s.committed(), 1)
		for from := Index(len(s.log)); from > committed; from-- {
			for _, commit := range []Index{from - 1, 0} {
				s.commit = commit
				try(s, from)
			}
		}
	})
	long := labManyChanges()
	try(long, long.committed()+1)
}

// --- mayChangeConfiguration ---

// labChangeRequest describes a leader that is asked to change the configuration. Its log has three
// entries of earlier terms, its no-op at index 4, and a command at index 5.
type labChangeRequest struct {
	setup   labSetup
	before  func(*Raft) // what the leader does next; may be nil
	commit  Index       // how far it then commits
	note    string      // tells the student what labGiven does not show; may be empty
	because string
}

func labMayChangeConfiguration(c *lab.Cases) {
	try := func(request labChangeRequest) {
		c.Try(func(t *lab.Trial) {
			s := request.setup
			s.log = []Term{1, 2, 2}
			r := s.leader(1)
			if request.before != nil {
				request.before(r)
			}
			labCommit(r, request.commit)
			labTryMayChange(t, r, request.note, request.because)
		})
	}
	// addMember appends a configuration at index 6, and a command at index 7.
	addMember := func(r *Raft) {
		r.appendConfiguration(r.Configuration().with(Member{ID: "n4"}))
		r.appendAsLeader(EntryCommand, nil)
	}
	const safe = "The last change and an entry of this term are committed, so the next change is safe. " +
		"Uncommitted commands do not matter."
	const early = "The leader has committed no entry of its own term. " +
		"An earlier leader may have begun another change that can still win, " +
		"and the majorities of the two need not overlap."
	const pending = "The last change is not committed. " +
		"With two changes at once, an old and a new majority need not overlap, " +
		"and both could elect a leader (thesis §4.1)."

	for _, s := range []labSetup{{}, {changes: []Index{3}}, {base: 2}, {voters: 1}, {learners: 1}} {
		try(labChangeRequest{setup: s, commit: 3, because: early})
		try(labChangeRequest{setup: s, commit: 4, because: safe})
		try(labChangeRequest{setup: s, commit: 5, because: safe})
		try(labChangeRequest{setup: s, before: addMember, commit: 4, because: pending})
		try(labChangeRequest{setup: s, before: addMember, commit: 5, because: pending})
		try(labChangeRequest{setup: s, before: addMember, commit: 6, because: safe})
		try(labChangeRequest{setup: s, before: addMember, commit: 7, because: safe})
	}
	try(labChangeRequest{commit: 0, because: early})
	try(labChangeRequest{
		before:  func(r *Raft) { r.leader.transfer = &transfer{to: "n2"} },
		commit:  5,
		note:    "r.leader.transfer is set.",
		because: "During a leadership transfer the log must not grow, or the target never catches up.",
	})
	try(labChangeRequest{
		setup:   labSetup{outside: true},
		commit:  5,
		because: "A leader that is no voter is about to step down, and leaves changes to its successor.",
	})
	c.Try(func(t *lab.Trial) {
		r := labEndingAt(MaxIndex-1, 2, 2)
		r.becomeCandidate(false)
		r.becomeLeader()
		labCommit(r, MaxIndex)
		labTryMayChange(t, r, "The log ends at MaxIndex.", "The log has no index left for another entry.")
	})
}

func labTryMayChange(t *lab.Trial, r *Raft, note, because string) {
	labGiven(t, r)
	t.Given("The configuration in use is at index %d. %s", r.ConfigurationIndex(), note)

	var may bool
	t.Call("mayChangeConfiguration()", func() { may = r.mayChangeConfiguration() })

	t.See("returns", may, because)
	labSee(t, r, nil)
}
