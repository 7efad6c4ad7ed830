package partition

import (
	"path/filepath"
	"testing"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

// These tests check what a campaign learns from the output of a child process that has crashed.

// Prints without a newline precede the log line and the panic.
func TestCrashOfASeedKeepsItsStackAndLog(t *testing.T) {
	const output = `=== RUN
votestime=2000-01-01T00:00:01.000Z msg=last
applying 30panic: boom

goroutine 7:
main.f()
`

	crash := describeCrash(output, nil)

	want := history.Violation{
		Kind:      verdict.WrongResult,
		Guarantee: history.Stability,
		Summary:   "panic: boom",
		Stacks:    "goroutine 7:\nmain.f()",
		Logs:      []string{"votestime=2000-01-01T00:00:01.000Z msg=last"},
	}
	assert.Equal(t, want, crash)
}

func TestDeadlockIsALackOfProgress(t *testing.T) {
	crash := describeCrash("fatal error: deadlock: a goroutine has waited 5 s for a mutex\n\ngoroutine 7:\n", nil)

	assert.Contains(t, crash.Summary, "deadlock")
	assert.Equal(t, verdict.NoProgress, crash.Kind)
}

// A child that panics writes no result file, so the violation can come only from its earlier message.
func TestViolationOfAChildSurvivesItsCrash(t *testing.T) {
	const seed = 1
	const output = `violation {"Guarantee":"locks","Summary":"two holders"}
panic: boom
`
	missingFile := filepath.Join(t.TempDir(), "result")
	var c campaign

	r, rest := c.readResult(seed, output, missingFile)

	assert.Equal(t, []history.Violation{{Guarantee: history.Locks, Summary: "two holders"}}, r.Violations)
	assert.Equal(t, "panic: boom\n", rest)
}

func TestMessageOfAChildSurvivesAPrintWithoutANewline(t *testing.T) {
	output := "applying 30" + partMessage.format("fault:2")

	parts, rest := partMessage.cut(output)

	assert.Equal(t, []string{"fault:2"}, parts)
	assert.Equal(t, "applying 30\n", rest)
}
