package main

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"dbdb/tests/verdict"
)

// This file runs go test on one target, and puts what Go's fuzzer prints into plain words.

// result is what the fuzzer has done with one target.
type result struct {
	inputs    int  // how many inputs have run
	useful    int  // how many of those have reached new code
	isFuzzing bool // The fuzzer has run all known inputs, and has gone on to new ones.
	hasFailed bool
	output    string // all that go test has printed, except its status lines
}

func (r result) String() string {
	inputs := verdict.Count(r.inputs, "input")
	if !r.isFuzzing {
		return inputs + ", but none was new, because FUZZTIME ended while the known inputs ran"
	}
	return fmt.Sprintf("%s, of which %d reached new code", inputs, r.useful)
}

// The fuzzer prints one of these status lines every few seconds. It begins with the known inputs, which are those of
// the target itself, of testdata, and of earlier runs.
var (
	knownStatus   = regexp.MustCompile(`^fuzz: .* baseline coverage: (\d+)/`)
	fuzzingStatus = regexp.MustCompile(`^fuzz: .* execs: (\d+) .* interesting: (\d+) `)
)

// read takes in one line of go test. The patterns admit only digits, so their numbers can be parsed.
func (r *result) read(line string) {
	if match := knownStatus.FindStringSubmatch(line); match != nil {
		r.inputs, _ = strconv.Atoi(match[1])
	} else if match := fuzzingStatus.FindStringSubmatch(line); match != nil {
		r.inputs, _ = strconv.Atoi(match[1])
		r.useful, _ = strconv.Atoi(match[2])
		r.isFuzzing = true
	} else {
		r.output += line
	}
}

// monitor reads the output of go test as it arrives, and shows that a long run is alive.
type monitor struct {
	result     result
	out        io.Writer
	began      time.Time // when go test first printed, which is after it has compiled
	nextReport time.Duration
	unfinished []byte // the beginning of the next line
}

func (m *monitor) Write(p []byte) (int, error) {
	text := append(m.unfinished, p...)
	end := bytes.LastIndexByte(text, '\n') + 1
	for line := range strings.Lines(string(text[:end])) {
		m.result.read(line)
	}
	m.unfinished = text[end:]
	if m.began.IsZero() {
		m.began = time.Now()
	}
	if elapsed := time.Since(m.began); elapsed > m.nextReport {
		fmt.Fprintf(m.out, "    %s after %v\n", verdict.Count(m.result.inputs, "input"), elapsed.Round(time.Second))
		m.nextReport = elapsed + max(firstReport, elapsed/2) // The interval grows, so that hours fill only a few lines.
	}
	return len(p), nil
}

// firstReport is how long a target runs before its progress is shown.
const firstReport = 15 * time.Second

// fuzz runs the fuzzer until fuzztime is over, or until an input fails.
func (t target) fuzz(out io.Writer, fuzztime string) result {
	// By default, Go spends a minute minimizing each input that only adds coverage.
	test := exec.Command("go", "test", t.dir, "-run=^$", "-fuzz=^"+t.name+"$", "-fuzztime="+fuzztime, "-fuzzminimizetime=100x")
	m := &monitor{out: out, nextReport: firstReport}
	test.Stdout, test.Stderr = m, m
	err := test.Run()
	m.result.hasFailed = err != nil
	return m.result
}

// failingInput captures the name of a known input that has failed, or of the file to which the fuzzer has written a
// new one.
var failingInput = regexp.MustCompile(`(?:seed corpus entry: |Failing input written to testdata/fuzz/)Fuzz\w*/(\S+)`)

// explain runs the failing input again by itself, prints the evidence, and returns the finding. The fuzzer's own output
// would not do: it lacks the stack of some crashes, and a target shrinks its failure only outside the fuzzer.
func (t target) explain(out io.Writer, r result) (*verdict.Finding, error) {
	match := failingInput.FindStringSubmatch(r.output)
	if match == nil {
		return nil, fmt.Errorf("\n%s\nThere is no verdict, because go test failed without naming an input", r.output)
	}
	input := match[1]
	fmt.Fprintln(out, "    An input fails. Running it again by itself.")
	pattern := fmt.Sprintf("^%s$/^%s$", t.name, input)
	rerun := fmt.Sprintf("go test %s -run '%s'", t.dir, pattern)
	evidence, err := exec.Command("go", "test", t.dir, "-count=1", "-timeout=3m", "-run="+pattern).CombinedOutput()
	if err == nil {
		return nil, fmt.Errorf("\n%s\nThere is no verdict, because the input passed when it ran again: %s", r.output, rerun)
	}
	fmt.Fprintf(out, "\n%s\n", evidence)
	if strings.Contains(r.output, "Failing input written") {
		fmt.Fprintf(out, "The input is saved as %s/testdata/fuzz/%s/%s, so make test now runs it too.\n", t.dir, t.name, input)
	}
	fmt.Fprintf(out, "Rerun: %s\n", rerun)
	return &verdict.Finding{Kind: kindOf(string(evidence)), Summary: t.name + " fails", Rerun: rerun}, nil
}

// kindOf returns how grave a failure is. Most targets check only results, and a target that checks more prints a verdict.
func kindOf(evidence string) verdict.Kind {
	if kind, found := verdict.FindHeadline(evidence); found {
		return kind
	}
	_, crash, _ := verdict.CutCrash(evidence)
	if strings.HasPrefix(crash, "panic: test timed out") || strings.Contains(crash, "deadlock") {
		return verdict.NoProgress
	}
	return verdict.WrongResult
}
