package judge

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file handles a node whose process ends although the judge has not killed it. It tells a crash of the store, which
// is a violation, from a program that cannot start at all, whose author needs advice. The messages call the program
// BIN, as in make partition BIN=PROGRAM.

// reportExit ends the run because a node has exited by itself. That is a violation, unless the node has never listened.
// The store may then not have run at all, so the judge gives advice instead of a verdict.
func (j *judge) reportExit(n int, state *os.ProcessState) {
	name := history.NodeName(n)
	const linesOfAStackTrace = 40
	const beginOfRun = 0
	output := history.LastOf(j.output.since(beginOfRun, name), linesOfAStackTrace)
	summary := fmt.Sprintf("%s has ended by itself (%v). Its last output:\n%s", name, state, strings.Join(output, "\n"))
	if j.nodes[n].hasListened.Load() {
		j.reportViolation(verdict.WrongResult, history.Stability, summary)
		return
	}
	j.endWithoutVerdict(fmt.Sprintf("BIN does not start. %s\n%s", summary, adviceOnStarting(j.program)))
}

// adviceOnStarting guesses why a program does not start. The system's own error misleads: it calls a script missing if
// only the script's interpreter is missing.
func adviceOnStarting(program string) string {
	content, err := os.ReadFile(program)
	if err != nil {
		return err.Error()
	}
	firstLine, _, _ := bytes.Cut(content, []byte("\n"))
	isText := !bytes.Contains(content, []byte{0}) // A compiled program has zero bytes, and a script has none.
	switch {
	case isText && bytes.HasSuffix(firstLine, []byte("\r")):
		return "The script has Windows line ends (CRLF). Save it with LF"
	case bytes.HasPrefix(firstLine, []byte("#!")):
		return fmt.Sprintf("If a file was not found: the interpreter of %q must exist, "+
			"and other files need absolute paths", firstLine)
	case isText:
		return "A script must begin with its interpreter, as in #!/bin/sh"
	}
	return "If that output is not the program's own: it must be built for Linux on " + runtime.GOARCH
}
