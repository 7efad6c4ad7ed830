package run

import (
	"fmt"
	"testing"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// These tests write into the log of a node that never runs, and then let checkLogs judge that log.

// newUnstartedRun returns a run whose only node is not started, and the log of that node.
func newUnstartedRun(t *testing.T) (*Run, *testkit.Buffer) {
	world := cluster.World{Nodes: 1}
	backend := cluster.NewVirtual(anySeed, world, t.TempDir(), cluster.Output{})
	r := New(t, backend, Config{Seed: anySeed, World: world})
	return r, &backend.Nodes[onlyNode].Log
}

func TestOnlyUnexpectedErrorsInALogFailARun(t *testing.T) {
	r, log := newUnstartedRun(t)
	logger := log.Logger()

	logger.Warn("a warning")
	logger.Error("the disk failed", "err", cluster.ErrInjected)
	r.checkWholeLogs()
	assert.Empty(t, r.result.Violations, "a warning and an injected error are both allowed")

	logger.Error("a surprise")
	r.checkWholeLogs()
	assert.Contains(t, r.result.Violation(history.Stability).Summary, "a surprise")
}

// A checker may notice the consequence of an error before checkLogs has read the error. The error must still get the
// time of its log line, and so come first in the report.
func TestLoggedErrorHasItsOwnTimeAndPrecedesItsConsequence(t *testing.T) {
	const errorTime, consequenceTime = time.Minute, time.Hour
	r, log := newUnstartedRun(t)
	r.result.Add(history.Violation{Guarantee: history.Progress, At: consequenceTime})
	timestamp := r.begin.Add(errorTime).Format(time.RFC3339Nano)
	fmt.Fprintf(log, "a print without a newline;time=%s level=ERROR msg=lost\n", timestamp)

	r.checkWholeLogs()
	r.result.PutGravestFirst()

	// Timestamps are rounded down, so checkLogs adds a millisecond.
	first := r.result.Violations[0]
	assert.Equal(t, errorTime+time.Millisecond, first.At)
}
