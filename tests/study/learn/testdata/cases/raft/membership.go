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
	lab.Sequences([]bool{true, false}, 4, func(isChange []bool) {
		s := labSetup{log: []Term{1, 2}}
		for k, is := range isChange {
			if s.log = append(s.log, 2); is {
				s.changes = append(s.changes, Index(k+3))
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

func labUseConfigurations(c *lab.Cases) {
	try := func(whole labSetup, known, commit Index) {
		c.Try(func(t *lab.Trial) {
			s := whole
			s.log, s.term, s.commit = whole.log[:known], 2, commit
			r, entries := s.follower(), whole.entries(whole.log)[known:]
			labGiven(t, r)
			t.Given("Its configurations are: %s.", labConfigurations(r))
			r.log.append(entries...)
			t.Call(fmt.Sprintf("It appends %s, and passes them to useConfigurations.", labEntries(entries)), func() { r.useConfigurations(entries) })
			labSee(t, r, labReasons{"bookkeeping": "-", "configurations": "A server uses a configuration as soon as it is in its log, committed or not (§6). Add each one, whatever it changes, in order and with the index of its entry, and keep the earlier ones: the server may not know yet which are committed."})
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

func labDropConfigurations(c *lab.Cases) {
	try := func(s labSetup, from Index) {
		c.Try(func(t *lab.Trial) {
			r := s.follower()
			labGiven(t, r)
			t.Given("Its configurations are: %s.", labConfigurations(r))
			r.log.truncate(from)
			t.Call(fmt.Sprintf("It deletes its entries from index %d on: dropConfigurations(%[1]d).", from), func() { r.dropConfigurations(from) })
			labSee(t, r, labReasons{"bookkeeping": "-", "configurations": fmt.Sprintf("Drop every configuration at index %d or later, and keep all earlier ones, whether or not this server knows that they are committed. Otherwise it counts majorities among members that its log does not have.", from)})
		})
	}
	labChanges(func(s labSetup) {
		committed := max(s.committed(), 1)
		for from := Index(len(s.log)); from > committed; from-- {
			for _, s.commit = range []Index{from - 1, 0} {
				try(s, from)
			}
		}
	})
	long := labManyChanges()
	try(long, long.committed()+1)
}

func labMayChangeConfiguration(c *lab.Cases) {
	try := func(start func() *Raft, note, because string) {
		c.Try(func(t *lab.Trial) {
			r := start()
			labGiven(t, r)
			t.Given("The configuration in use is at index %d. %s", r.ConfigurationIndex(), note)
			var may bool
			t.Call("mayChangeConfiguration()", func() { may = r.mayChangeConfiguration() })
			t.See("returns", may, because)
			labSee(t, r, nil)
		})
	}
	leader := func(s labSetup, commit Index, happen func(*Raft)) func() *Raft {
		return func() *Raft {
			s.log = []Term{1, 2, 2}
			r := s.leader(1)
			happen(r)
			labCommit(r, commit)
			return r
		}
	}
	nothing := func(*Raft) {}
	change := func(r *Raft) {
		r.appendConfiguration(r.Configuration().with(Member{ID: "n4"}))
		r.appendAsLeader(EntryCommand, nil)
	}
	const safe = "The last change and an entry of this term are committed, so the next change is safe. Uncommitted commands do not matter."
	const early = "The leader has committed no entry of its own term. An earlier leader may have begun another change that can still win, and the majorities of the two need not overlap."
	const pending = "The last change is not committed. With two changes at once, an old and a new majority need not overlap, and both could elect a leader (thesis §4.1)."
	for _, s := range []labSetup{{}, {changes: []Index{3}}, {base: 2}, {voters: 1}, {learners: 1}} {
		try(leader(s, 3, nothing), "", early)
		try(leader(s, 4, nothing), "", safe)
		try(leader(s, 5, nothing), "", safe)
		try(leader(s, 4, change), "", pending)
		try(leader(s, 5, change), "", pending)
		try(leader(s, 6, change), "", safe)
		try(leader(s, 7, change), "", safe)
	}
	try(leader(labSetup{}, 0, nothing), "", early)
	try(leader(labSetup{}, 5, func(r *Raft) { r.leader.transfer = &transfer{to: "n2"} }), "r.leader.transfer is set.", "During a leadership transfer the log must not grow, or the target never catches up.")
	try(leader(labSetup{outside: true}, 5, nothing), "", "A leader that is no voter is about to step down, and leaves changes to its successor.")
	try(func() *Raft {
		r := labEndingAt(MaxIndex-1, 2, 2)
		r.becomeCandidate(false)
		r.becomeLeader()
		labCommit(r, MaxIndex)
		return r
	}, "The log ends at MaxIndex.", "The log has no index left for another entry.")
}
