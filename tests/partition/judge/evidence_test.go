package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

// These tests check what the judge adds to a violation: the fault of that time, and the nodes' output around it.

// judgeAfterTwoFaults returns a judge that has paused node1 from 10 s to 15 s, and killed node2 from 20 s to 40 s.
func judgeAfterTwoFaults() *judge {
	return &judge{result: history.Result{Faults: []history.Span{
		{Name: "pause node1", From: 10 * time.Second, To: 15 * time.Second},
		{Name: "kill node2", From: 20 * time.Second, To: 40 * time.Second},
	}}}
}

func TestViolationNamesItsFault(t *testing.T) {
	faultAt := map[time.Duration]string{
		5 * time.Second:  "none had begun",
		12 * time.Second: "pause node1",
		16 * time.Second: "none, 1.0 s after: pause node1",
	}
	for at, fault := range faultAt {
		v := history.Violation{Kind: verdict.WrongResult, At: at}

		judgeAfterTwoFaults().addEvidence(&v)

		assert.Equal(t, []string{"Fault at the time of the violation: " + fault}, v.Faults)
	}
}

func TestLostWriteNamesTheFaultOfItsAcknowledgment(t *testing.T) {
	write := history.Op{Return: 12 * time.Second}
	read := history.Op{Return: time.Minute}
	v := history.Violation{
		Kind:      verdict.WrongResult,
		Guarantee: history.Durability,
		At:        read.Return,
		Ops:       []history.Op{write, read},
	}

	judgeAfterTwoFaults().addEvidence(&v)

	assert.Equal(t, "Fault at the time of the acknowledgment: pause node1", v.Faults[0])
	assert.Contains(t, v.Faults[1], "any later fault may have lost it")
}

func TestLackOfProgressListsTheEarlierFaults(t *testing.T) {
	v := history.Violation{Kind: verdict.NoProgress, At: 35 * time.Second}

	judgeAfterTwoFaults().addEvidence(&v)

	assert.Contains(t, v.Faults, "A node may be stuck since an earlier fault: pause node1")
}

// A node prints a line every millisecond for 100 s. The evidence has the lines around the violation, and few others.
func TestOutputOfAnEarlyViolationSurvivesALongRun(t *testing.T) {
	j := judgeAfterTwoFaults()
	for at := time.Duration(0); at < 100*time.Second; at += time.Millisecond {
		j.output.add(outputLine{at: at, source: "node1 stdout", text: "debug"})
	}
	v := history.Violation{At: 12 * time.Second}

	j.addEvidence(&v)

	assert.Equal(t, "  12.000 node1 stdout: debug", v.Logs[len(v.Logs)-1])
	assert.Equal(t, "  12.001 node1 stdout: debug", v.LaterLogs[0])
	assert.Contains(t, v.Logs[0], "dropped")
	assert.Less(t, len(v.Logs)+len(v.LaterLogs), 5*contextLines)
}

// A node prints far more in one second than the judge keeps, and then panics.
func TestFloodKeepsItsLastLinesAndCountsTheOthers(t *testing.T) {
	const printed = 2000
	var o output
	for range printed - 1 {
		o.add(outputLine{source: "node1 stdout", text: strings.Repeat("x", maxLineBytes)})
	}
	o.add(outputLine{source: "node1 stdout", text: "panic"})

	lines := o.since(0, "node1")

	notice, kept := lines[0], lines[1:]
	assert.Contains(t, notice, fmt.Sprintf("dropped %d lines", printed-len(kept)))
	assert.Contains(t, kept[len(kept)-1], "panic")
}
