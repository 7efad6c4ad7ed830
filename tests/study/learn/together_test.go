package main

import (
	"fmt"
	"maps"
	"testing"

	"dbdb/tests/study/learn/lab"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The solutions in this file are model-written.

// clashing has a correct function, two that clash, and two that end the process only together.
const clashing = `import "os"

func (r *Raft) startElection() {
	r.currentTerm++
	r.votedFor = r.cfg.ID
	r.resetElectionTimer()
}

// It expects finishReadRound to have emptied q.reads.
func (r *Raft) startReadRound() bool {
	q := &r.leader.reads
	if q.active || len(q.waiting) == 0 || r.log.term(r.commitIndex) != r.currentTerm {
		return false
	}
	q.round++
	q.index, q.active = r.commitIndex, true
	q.reads, q.waiting = append(q.reads, q.waiting...), nil
	return true
}

// It expects startReadRound to replace q.reads.
func (r *Raft) finishReadRound() bool {
	q := &r.leader.reads
	acked := func(id NodeID) bool { return id == r.cfg.ID || r.leader.peers[id].ackedRound >= q.round }
	if !q.active || !r.Configuration().majority(acked) {
		return false
	}
	for _, id := range q.reads {
		r.effects.Reads = append(r.effects.Reads, ReadState{ID: id, Index: q.index})
	}
	q.active = false
	return true
}

var hasCompared bool

func (r *Raft) isUpToDate(a RequestVoteArgs) bool {
	hasCompared = true
	return a.LastLogTerm > r.log.lastTerm() || a.LastLogTerm == r.log.lastTerm() && a.LastLogIndex >= r.log.lastIndex()
}

func (r *Raft) appendAsLeader(kind EntryKind, data []byte) {
	if hasCompared {
		os.Exit(3)
	}
	r.append(Entry{Index: r.log.lastIndex() + 1, Term: r.currentTerm, Kind: kind, Data: data})
}
`

// savesAtMost64Entries acknowledges entries that are in no Save yet. Only a long batch shows that.
const savesAtMost64Entries = `
	d := &r.disk
	first := r.log.unsavedFrom
	last := min(r.log.lastIndex(), first+63)
	unchanged := d.submittedTerm == r.currentTerm && d.submittedVote == r.votedFor && d.submittedSnapshot == r.snapshot.Index
	if unchanged && first > last && r.log.truncateFrom == 0 {
		return
	}
	d.seq++
	r.effects.Save = Save{
		Seq: d.seq, Term: r.currentTerm, VotedFor: r.votedFor,
		TruncateFrom: r.log.truncateFrom, Entries: r.log.between(first, last),
	}
	if d.submittedSnapshot != r.snapshot.Index {
		r.effects.Save.Snapshot, r.effects.Save.KeepFrom = r.snapshot, r.log.base+1
	}
	d.submittedTerm, d.submittedVote, d.submittedSnapshot = r.currentTerm, r.votedFor, r.snapshot.Index
	r.log.unsavedFrom, r.log.truncateFrom = last+1, 0
`

// doesNotWaitForASnapshot assumes that a snapshot is durable once its file is written.
const doesNotWaitForASnapshot = `
	replies := p.replies
	p.replies = nil
	if s.Snapshot.Index != 0 && len(s.Entries) == 0 {
		p.release(replies, sendAfter)
		replies, sendAfter = nil, nil
	}
	switch {
	case s.Seq != 0:
		held := &save{Save: s, replies: replies, sendAfter: sendAfter}
		p.saves = append(p.saves, held)
		p.unsaved += s.EntryBytes()
		p.cfg.Disk.Save(s, func(err error) { p.saved(held, err) })
	case len(p.saves) > 0:
		newest := p.saves[len(p.saves)-1]
		newest.replies = append(newest.replies, replies...)
		newest.sendAfter = append(newest.sendAfter, sendAfter...)
	default:
		p.release(replies, sendAfter)
	}
`

// passingSolutions returns solutions that have passed alone, with their grades by name.
func passingSolutions(j *judge, w *workbook, passing lab.Solutions) (together, map[string]*grade) {
	all, byName := together{judge: j, book: w, passing: passing}, map[string]*grade{}
	for name := range passing {
		byName[name] = &grade{Exercise: name, Status: passed}
		all.grades = append(all.grades, byName[name])
	}
	return all, byName
}

func testTogether(t *testing.T, j *judge) {
	w := withSolutions(t, clashing)
	require.NoError(t, j.compile(w, map[*exercise][]string{
		named(t, "takeSave"): {savesAtMost64Entries},
		named(t, "save"):     {doesNotWaitForASnapshot},
		named(t, "vote"):     {"select {}"},
		named(t, "countVote"): {
			fmt.Sprintf("if os.Mkdir(%q, 0o700) == nil { os.Exit(3) }\n%s", t.TempDir()+"/failed", named(t, "countVote").reference),
		},
	}))
	const variant = yours + 1
	t.Run("a failure that does not repeat is no clash", func(t *testing.T) {
		all, grades := passingSolutions(j, w, lab.Solutions{"startElection": yours, "countVote": variant})
		all.grade(lab.Job{FirstSeed: 1, Seeds: 1})
		assert.Regexp(t, `^note This failure does not repeat.* exit status 3`, oneLine(grades["countVote"].Message))
	})
	for name, c := range map[string]struct {
		job     lab.Job
		wrong   lab.Solutions
		pattern string
	}{
		"a clash": {
			lab.Job{Schedules: 2}, lab.Solutions{"startReadRound": yours, "finishReadRound": yours},
			`^clash startReadRound and finishReadRound each pass alone, but fail together.* cluster In the playground's \d+-step scenario`,
		},
		"a crash": {
			lab.Job{FirstSeed: 1, Seeds: 1}, lab.Solutions{"isUpToDate": yours, "appendAsLeader": yours},
			`^clash isUpToDate and appendAsLeader each pass alone.* exit status 3 \(in the simulator: go test .* -seed=1 -v\)`,
		},
		"a hang": {lab.Job{Schedules: 2}, lab.Solutions{"vote": variant}, `does not return`},
	} {
		t.Run(name+" fails only the functions that are to blame", func(t *testing.T) {
			t.Parallel()
			passing := lab.Solutions{"startElection": yours}
			maps.Copy(passing, c.wrong)
			all, grades := passingSolutions(j, w, passing)
			all.grade(c.job)
			assert.Equal(t, lab.Solutions{"startElection": yours}, passing)
			assert.Equal(t, passed, grades["startElection"].Status)
			for name := range c.wrong {
				t.Log("\n" + grades[name].Message)
				assert.Equal(t, failed, grades[name].Status)
				assert.Regexp(t, c.pattern, oneLine(grades[name].Message))
			}
		})
	}
	unsafe := []string{"save"}
	if *allFlag {
		unsafe = append(unsafe, "takeSave") // it takes many more seeds
	}
	for _, name := range unsafe {
		t.Run("the simulator finds an unsafe "+name, func(t *testing.T) {
			t.Parallel()
			all, grades := passingSolutions(j, w, lab.Solutions{name: variant})
			gradeTogether(j, w, all.grades, all.passing) // its scripted clusters come first, and miss the mistake
			t.Log("\n" + grades[name].Message)
			assert.Equal(t, failed, grades[name].Status)
			assert.Regexp(t, `^cluster In seed \d+ of the simulator, .*violates ".+ replay go test ./tests/sim -run TestSim -seed=\d+ -v`, oneLine(grades[name].Message))
		})
	}
}
