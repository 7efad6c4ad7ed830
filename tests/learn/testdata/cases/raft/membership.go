package raft

import (
	"fmt"

	"dbdb/tests/learn/lab"
)

func init() {
	lab.Register("useConfigurations", labUseConfigurations)
	lab.Register("dropConfigurations", labDropConfigurations)
	lab.Register("mayChangeConfiguration", labMayChangeConfiguration)
}

// labChanges calls f with logs of commands and configurations, the short ones first, and then with
// the changes that add no member.
func labChanges(f func(labSetup)) {
	lab.Sequences([]bool{true, false}, 4, func(isChange []bool) {
		s := labSetup{log: []Term{1}}
		for k, is := range isChange {
			if s.log = append(s.log, 2); is {
				s.changes = append(s.changes, Index(k+2))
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
		f(labSetup{log: []Term{1, 2, 2}, changes: []Index{2}, change: change})
	}
}

func labUseConfigurations(c *lab.Cases) {
	labChanges(func(whole labSetup) {
		for known := len(whole.log); known >= 0; known-- {
			for _, commit := range []Index{Index(known), 0} {
				c.Try(func(t *lab.Trial) {
					s := whole
					s.log, s.term, s.commit = whole.log[:known], 2, commit
					r, entries := s.follower(), whole.entries(whole.log)[known:]
					if n := len(entries); n > 1 && entries[n-1].Kind == EntryCommand {
						entries[n-1].Kind, entries[n-1].Data = EntryNoop, nil
					}
					labGiven(t, r)
					t.Given("Its configurations are: %s.", labConfigurations(r))
					r.log.append(entries...)
					t.Call(fmt.Sprintf("It appends %s, and passes them to useConfigurations.", labEntries(entries)), func() { r.useConfigurations(entries) })
					labSee(t, r, labReasons{"configurations": "A server uses a configuration as soon as it is in its log, committed or not (§6). Add each one, whatever it changes, in order and with the index of its entry, and keep the earlier ones: a truncation may return to any of them."})
				})
			}
		}
	})
}

func labDropConfigurations(c *lab.Cases) {
	labChanges(func(s labSetup) {
		for from := Index(len(s.log)); from >= 1; from-- {
			for _, s.commit = range []Index{from - 1, 0} {
				c.Try(func(t *lab.Trial) {
					r := s.follower()
					labGiven(t, r)
					t.Given("Its configurations are: %s.", labConfigurations(r))
					r.log.truncate(from)
					t.Call(fmt.Sprintf("It deletes its entries from index %d on: dropConfigurations(%[1]d).", from), func() { r.dropConfigurations(from) })
					t.See("configurations", labConfigurations(r), fmt.Sprintf("Drop every configuration at index %d or later, as there may be several, and keep all earlier ones, committed or not. Otherwise the server counts majorities among members that its log does not have.", from))
					labSee(t, r, labReasons{"configurations": "-"})
				})
			}
		}
	})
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
			s.log = []Term{1, 2}
			r := s.leader(1)
			happen(r)
			r.setCommitIndex(commit)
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
	for _, s := range []labSetup{{}, {changes: []Index{2}}, {base: 2}, {voters: 1}, {learners: 1}} {
		for commit, because := range []string{2: early, 3: safe, 4: safe}[2:] {
			try(leader(s, Index(commit+2), nothing), "", because)
		}
		for commit, because := range []string{3: pending, 4: pending, 5: safe, 6: safe}[3:] {
			try(leader(s, Index(commit+3), change), "", because)
		}
	}
	try(leader(labSetup{}, 0, nothing), "", early)
	try(leader(labSetup{}, 4, func(r *Raft) { r.leader.transfer = &transfer{} }), "r.leader.transfer is set.", "During a leadership transfer the log must not grow, or the target never catches up.")
	try(leader(labSetup{outside: true}, 4, nothing), "", "A leader that is no voter is about to step down, and leaves changes to its successor.")
	try(func() *Raft {
		r := labSetup{log: []Term{1}}.leader(0)
		r.log.reset(MaxIndex-1, r.currentTerm)
		r.commitIndex = MaxIndex - 1
		r.appendAsLeader(EntryCommand, nil)
		return r
	}, "The log ends at MaxIndex.", "The log has no index left for another entry.")
}
