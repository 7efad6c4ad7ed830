package node

import (
	"testing"
	"time"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// meterAfterSteadyLag returns a meter whose leader has committed 1,000 entries every 100 ms for a minute, while the
// server has applied each entry with the given delay. It also returns the time at the end.
func meterAfterSteadyLag(delay time.Duration) (*lagMeter, time.Time) {
	const step, entriesPerStep = 100 * time.Millisecond, 1000
	m := &lagMeter{timeout: 2 * time.Second}
	now := time.Now()
	for elapsed := step; elapsed <= time.Minute; elapsed += step {
		now = now.Add(step)
		m.hear(raft.Index(elapsed/step*entriesPerStep), now)
		m.advance(raft.Index(max(elapsed-delay, 0)/step*entriesPerStep), now)
	}
	return m, now
}

func TestServerThatIsAlwaysBehindIsCurrentIfReadsSucceed(t *testing.T) {
	m, now := meterAfterSteadyLag(1900 * time.Millisecond)

	assert.True(t, m.isCurrent(now))
}

func TestServerThatMakesProgressIsNotCurrentIfReadsTimeOut(t *testing.T) {
	m, now := meterAfterSteadyLag(2100 * time.Millisecond)

	assert.False(t, m.isCurrent(now))
}

func TestMeterOfAStuckServerDoesNotGrow(t *testing.T) {
	m, _ := meterAfterSteadyLag(time.Hour)

	assert.Len(t, m.pending, 21, "only the marks of the last 2 s are kept")
}

// A new leader reports its last index as committed, but its successor may discard those entries.
func TestLowerCommitIndexReplacesAHigherOne(t *testing.T) {
	m := lagMeter{timeout: 2 * time.Second}
	now := time.Now()
	m.hear(100, now)
	m.hear(90, now)

	m.advance(90, now)

	assert.True(t, m.isCurrent(now))
}
