package play

import (
	"fmt"
	"testing"

	"dbdb/raft"
	"dbdb/tests/sim"

	"github.com/stretchr/testify/assert"
)

// TestRecordings plays recorded runs of the simulator by hand. It prints the shortest script of
// a run that fails: -from=SEED -seeds=1.
func TestRecordings(t *testing.T) {
	won, committed := 0, 0
	seeds := uint64(max(*seedsFlag, 3))
	for seed := *fromFlag; seed < *fromFlag+seeds; seed++ {
		res := sim.Run(sim.Options{Seed: seed, Record: true})
		if res.Failure != nil {
			reportRecording(t, res)
		}
		p := &Player{Watch: func(h sim.StageEvent) {
			switch h.Event.Rule {
			case raft.RuleWonElection:
				won++
			case raft.RuleCommit:
				committed++
			}
		}}
		p.play(Script(res.Recording[:min(len(res.Recording), 2000)]).adapted())
		assert.Nil(t, p.end(true))
	}
	assert.Positive(t, won)
	assert.Positive(t, committed)
}

func reportRecording(t *testing.T, res sim.Result) {
	reproduce := fmt.Sprintf("\nreproduce: go test ./tests/sim -run TestSim -seed=%d -v\n", res.Seed)
	script := FromRecording(&res)
	if script == nil {
		t.Fatalf("%v\n\nThe recorded commands do not fail a check: chance did more than they say.\n%s", res.Failure, reproduce)
	}
	report(t, script, res.Failure, fmt.Sprintf("Found with seed %d.", res.Seed), reproduce)
}

// A replay can diverge from its recording, and then names sessions that nobody opened.
func TestWriteOfAnUnopenedSessionBreaksNoCheck(t *testing.T) {
	for _, session := range []int{2, 3, 9} { // the leader's no-op, the write itself, a later index
		write := Script{"cluster 3", "timeout n1", "settle", fmt.Sprintf("set n1 x=1 session=%d seq=1", session)}
		assert.Nil(t, write.Play(true), "committed during recovery")
		assert.Nil(t, append(write, "settle").Play(false), "committed in the script")
	}
}

func TestMissingMessageIsReplacedByASimilarOne(t *testing.T) {
	s := Script{"cluster 3", "timeout n1", "deliver one RequestVote n1->n2 term=7 index=1", "deliver one AppendEntriesReply n2->n1 term=7", "deliver one Heartbeat n3->n2"}
	assert.Equal(t, Script{"cluster 3", "timeout n1", "deliver one RequestVote n1->n2", "deliver one n2->n1"}, s.adapted())
}
