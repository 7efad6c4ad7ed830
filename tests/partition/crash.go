package partition

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file makes a result from the output of a child process that has crashed or hung while it ran a seed. All nodes
// of a seed share that process, so one node's panic ends the run before the child can write its result file.

// deadlock matches the crashes with which synctest and the seeded runtime end a run whose goroutines wait forever.
var deadlock = regexp.MustCompile(`^(panic|fatal error): deadlock: `)

// describeCrash turns the output of a child that gave no verdict into a violation. A panic is a wrong result, while a
// deadlock or an unexplained exit is a lack of progress.
func describeCrash(output string, exit *os.ProcessState) history.Violation {
	v := history.Violation{
		Kind:      verdict.NoProgress,
		Guarantee: history.Stability,
		Summary:   "the run ended without a verdict: " + exit.String(),
	}
	// Go prints a line such as "panic: boom", and then the stacks. The nodes' logs come before that line.
	output, crash, stacks := verdict.CutCrash(output)
	if crash != "" {
		v.Summary = crash
		v.Stacks = strings.TrimSpace(stacks)
		if !deadlock.MatchString(v.Summary) {
			v.Kind = verdict.WrongResult
		}
	}
	var testOutput string
	for line := range strings.Lines(output) {
		if cluster.LogTime.MatchString(line) {
			v.Logs = append(v.Logs, strings.TrimSpace(line))
		} else {
			testOutput += line
		}
	}
	const maxLogLines = 100
	v.Logs = history.LastOf(v.Logs, maxLogLines)
	// Without stacks, the test's own output is the best clue.
	v.Stacks = cmp.Or(v.Stacks, strings.TrimSpace(testOutput))
	return v
}

// faultLine matches the line with which a fault begins or ends in a node's log. It captures the time, "begin" or "end",
// and the fault's name.
var faultLine = regexp.MustCompile(`time=(\S+) .*FAULT: (begin|end) of: ([^"]*)`)

// reconstruct fills in what the missing result file would have said. wholeWorld is the configuration that the seed has
// drawn, and violations are those that the child announced before it crashed.
func (t *trial) reconstruct(wholeWorld cluster.World, violations []history.Violation, output string) {
	for _, v := range violations {
		t.Add(v)
	}
	// The flag -only may have reduced the world. The child has announced each part that it kept.
	wasKept := func(part string) bool { return slices.Contains(t.parts, part) }
	t.World = reduceWorld(wholeWorld, wasKept).Setup()
	t.Faults = faultsInLog(output)
}

// faultsInLog returns the faults that a child has logged. A fault without an end lasts until the last of those lines.
func faultsInLog(output string) (faults []history.Span) {
	startOfRun := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC) // Every bubble of synctest begins then.
	ongoing := map[string]int{}                                          // the index in faults, by name
	for _, match := range faultLine.FindAllStringSubmatch(output, -1) {
		loggedAt, _ := time.Parse(time.RFC3339, match[1])
		at, name := loggedAt.Sub(startOfRun), match[3]
		if match[2] == "begin" {
			ongoing[name] = len(faults)
			faults = append(faults, history.Span{Name: name, From: at})
		}
		for _, k := range ongoing {
			faults[k].To = at
		}
		if match[2] == "end" {
			delete(ongoing, name)
		}
	}
	return faults
}
