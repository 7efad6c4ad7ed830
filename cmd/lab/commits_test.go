package lab

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A follower that batches its saves has accepted entry 2 in term 2, and has saved it together with term 3.
func TestCopyCountsIfItIsSavedWithANewerTerm(t *testing.T) {
	w := newWorld(program{}, Job{Part: logPart}, nil)
	w.addMembers(3)
	leader, follower := w.nodes[0], w.nodes[1]
	log := Log{Entries: []Entry{w.committed[0], {Index: 2, Term: 2}}}
	term := w.term(2)
	term.leader, term.log = leader, log
	term.stored[leader.Member] = 2
	follower.saved = State{CurrentTerm: 3, Log: log}
	args := request{method: appendEntries, Term: 2, PrevLogIndex: 1, PrevLogTerm: 1, Entries: log.Entries[1:]}

	w.onReply(&call{request: args, to: follower}, reply{Term: 2, Success: true}, State{CurrentTerm: 2})

	assert.Len(t, w.committed, 2)
}
