package play

import (
	"math/rand/v2"
	"slices"
	"testing"

	"dbdb/tests/sim"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func leaders(s *sim.Stage) (count int) {
	for n := 1; n <= s.Servers(); n++ {
		if s.Server(n).Leads {
			count++
		}
	}
	return count
}

// twoLead stands for a check that fails: two servers lead, in different terms.
func twoLead(s Script, _ bool) bool {
	p := &Player{}
	defer func() { p.end(false) }()
	for _, line := range s {
		if p.Do(line); p.Stage != nil && leaders(p.Stage) > 1 {
			return true
		}
	}
	return false
}

func TestShrunkScriptHasOnlyNeededCommands(t *testing.T) {
	var long Script
	for seed := uint64(1); len(long) < 100 || !twoLead(long, false); seed++ {
		s := newSchedule(new(Player), rand.New(rand.NewPCG(seed, 0)), nil)
		s.play()
		long = s.script
	}
	shrink := func() Script {
		k := &shrinker{script: long, fails: twoLead}
		k.shrink()
		return k.script
	}
	short := shrink()
	require.LessOrEqual(t, len(short), 10, "of %d commands:\n%s", len(long), short)
	for k := 1; k < len(short); k++ {
		assert.False(t, twoLead(slices.Delete(slices.Clone(short), k, k+1), false), "%q is not needed", short[k])
	}
	assert.Equal(t, short, shrink(), "the same script shrinks to the same one")
}

func TestScriptThatDoesNotFailIsNotShrunk(t *testing.T) {
	s := Script{"cluster 3", "timeout n1", "settle"}
	short, failure := s.Shrink()
	assert.Nil(t, failure)
	assert.Equal(t, s, short)
}

func TestCommandSelectsTheSameMessageInAShorterScript(t *testing.T) {
	s := Script{"cluster 3", "timeout n1", "timeout n1", "deliver RequestVote n1->n2 term=3 index=1", "deliver RequestVoteReply n2->n1 term=3"}
	for s, want := range map[*Script]int{&s: 1, {s[0], s[1], s[3], s[4]}: 0} {
		p := &Player{}
		p.play(*s)
		assert.Equal(t, want, leaders(p.Stage))
		assert.Nil(t, p.end(true))
	}
}

func TestScriptWithoutAServer(t *testing.T) {
	s := Script{"cluster 3 spares=1 compacting=(n2, n4) chunk=64", "timeout n2", "deliver RequestVote n2->n3", "timeout n4"}
	assert.Equal(t, Script{"cluster 2 spares=1 compacting=(n3) chunk=64", "timeout n3"}, s.withoutServer(2, noServer))
	assert.Equal(t, Script{"cluster 2 spares=1 compacting=(n3) chunk=64", "timeout n1", "deliver RequestVote n1->n2", "timeout n3"}, s.withoutServer(2, 1))
	assert.Equal(t, Script{"cluster 3 compacting=(n2) chunk=64", "timeout n2", "deliver RequestVote n2->n3"}, s.withoutServer(4, noServer))
	assert.Nil(t, Script{"cluster 1", "timeout n1"}.withoutServer(1, noServer))
}

func TestScriptIsReadAsItWasWritten(t *testing.T) {
	s := Script{"cluster 3 spares=1", "timeout n1", "deliver RequestVote n1->n2 term=2 index=1"}
	assert.Equal(t, s, ParseScript(s.File("Found by chance.", &sim.Failure{Check: "Some", Detail: "words\nand a stack"})))
	assert.Equal(t, Script{"cluster 3", "timeout n1", "settle"}, ParseScript("# It begins.\ncluster 3\n----\nn1@1 1\n\nquietly\ntimeout n1\nsettle quietly\n----\nok\n\nlogs\n----\n    1\n"))
}
