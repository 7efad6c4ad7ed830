package sim

import (
	"strings"
	"testing"

	"dbdb/raft"
	"dbdb/tests/verdict"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"
)

// This file tests how a run is printed, and how its failure is classified and described.
func TestRunIsPrintedLikeATranscriptAndKeepsItsHash(t *testing.T) {
	var events strings.Builder
	printed, silent := quietWorld(), quietWorld()
	printed.options = Options{Trace: &events, All: true}
	printed.runUntil(second)
	silent.runUntil(second)
	assert.Equal(t, silent.trace.hash(), printed.trace.hash())
	assert.Regexp(t, `n\d ⇐ n\d  RequestVoteReply term \d+, granted`, events.String())
	assert.Regexp(t, `WINS term \d+ .* raft/\w+\.go:\d+`, events.String())
}

func TestExcerptKeepsEarlyEventsThatConcernTheFailure(t *testing.T) {
	const important = "n1 ⇐ n2  HeartbeatReply\n" + // The failure names n1.
		"n3 CRASHES\n" +
		"n2 WINS term 3\n" +
		"client: set x=1 at n2: done at 4\n" // The failure quotes this operation.
	noise := strings.Repeat("n2 → n3  Heartbeat\n", 500)

	text := excerpt(important+noise, &Failure{Detail: `n1 misses "set x=1 at n2"`})

	assert.Contains(t, text, important)
	assert.Less(t, strings.Count(text, "\n"), 30, "most of the noise is left out")
}

func TestTimelineMarksTheCommitOfALostEntry(t *testing.T) {
	const firstNoop = 2
	end := Run(Options{Seed: 1}).Virtual
	lost := Result{Seed: 1, Failure: &Failure{Virtual: end, LostEntry: firstNoop}}

	assert.Regexp(t, `COMMITS up to .*`+lostCommitNote, lost.Timeline())
}

func TestPanicIsReportedWithItsFunction(t *testing.T) {
	s := NewStage(StageOptions{Voters: 1})
	defer s.Abandon()
	var nilCore *raft.Raft
	s.do(func() { nilCore.Tick() })
	assert.Regexp(t, `^CHECK FAILED: panic: .*\n    in raft\.\(\*Raft\)\.\w+ \(\w+\.go:\d+\)\n`, s.Failure().Error())
}

func TestContradictionNamesTheReadAndTheWrite(t *testing.T) {
	at := func(time int64, kind operationKind, value string) porcupine.Operation {
		op := &operation{kind: kind, key: "x", value: value, outcome: outcomeDone}
		return porcupine.Operation{Call: time, Return: time, Input: op}
	}
	history := []porcupine.Operation{
		at(1, opSet, "a"),
		at(3, opSet, "b"),
		at(6, opSet, "c"),
		at(4, opGet, "b"),
		at(5, opGet, "a"), // This read is stale.
	}
	assert.Equal(t, `; when "get x: a" began, the latest committed write was "set x=b"`, contradiction(history))
}

// waitForever waits for something that never happens.
func (w *world) waitForever() { w.waitUntil(w.now, "nothing happens", func() bool { return false }) }

// waitTooLong waits for something that happens just after its time limit.
func (w *world) waitTooLong() {
	limit := w.now
	w.waitUntil(limit, "nothing happens", func() bool { return w.now > limit })
}

func TestClusterThatIsLateIsSlower(t *testing.T) {
	w := quietWorld()
	f := w.judge(w.waitTooLong)
	assert.Equal(t, verdict.Slower, f.Kind)
}

func TestClusterThatIsStuckShowsEachServer(t *testing.T) {
	w := quietWorld()
	f := w.judge(w.waitForever)
	assert.Equal(t, verdict.NoProgress, f.Kind)
	assert.Regexp(t, `nothing happens(\n +n\d is \w+ in term \d+, log to .*members n1 n2 n3){3}$`, f.Error())
}

func TestMissedTimeLimitHidesNoWrongResult(t *testing.T) {
	waits := []func(*world){(*world).waitForever, (*world).waitTooLong}
	for _, wait := range waits {
		w := quietWorld()
		wrongRead := &operation{kind: opGet, key: "x", value: "never written", outcome: outcomeDone}
		w.clients.history = append(w.clients.history, wrongRead)
		f := w.judge(func() {
			wait(w)
			w.checkResults()
		})
		assert.Equal(t, verdict.WrongResult, f.Kind)
		assert.EqualValues(t, linearizability, f.Check)
	}
}
