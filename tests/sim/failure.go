package sim

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"dbdb/tests/verdict"
)

// This file describes a failed run to the person who must find the bug.

// Failure describes a failed check, or a panic in the simulated code.
type Failure struct {
	Kind    verdict.Kind
	Check   string
	Detail  string // one line, which is followed by the stack of a panic, or by the servers' states
	Virtual int64  // virtual time of the failure, in µs
}

// failure turns a recovered panic into a Failure.
func (w *world) failure(caught any) *Failure {
	if failed, ok := caught.(failedCheck); ok {
		return &Failure{Kind: failed.kind, Check: string(failed.check), Detail: failed.detail, Virtual: w.now}
	}
	return &Failure{Kind: verdict.WrongResult, Check: "panic", Detail: fmt.Sprintf("%v\n%s", caught, debug.Stack()), Virtual: w.now}
}

// try runs an action, and returns the failure that has ended it, or nil.
func (w *world) try(action func()) (f *Failure) {
	defer func() {
		if caught := recover(); caught != nil {
			f = w.failure(caught)
		}
	}()
	action()
	return nil
}

// judge runs an action, and returns the gravest failure of the run so far, or nil.
func (w *world) judge(action func()) *Failure {
	f := w.try(action)
	if f != nil && f.Kind == verdict.NoProgress {
		// The run cannot reach its final checks, but the results until now must be right all the same.
		return cmp.Or(w.try(w.checkResults), f)
	}
	return cmp.Or(f, w.slowness)
}

// Finding describes the failure for the verdict. It returns nil if f is nil.
func (f *Failure) Finding(seed uint64, rerun string) *verdict.Finding {
	if f == nil {
		return nil
	}
	detail, _, _ := strings.Cut(f.Detail, "\n")
	return &verdict.Finding{Kind: f.Kind, Summary: f.Check + ": " + detail, Rerun: rerun, Seed: seed}
}

// stackFrame matches a function of this module in a stack, and its file and line.
var stackFrame = regexp.MustCompile(`(?m)^dbdb/(.+)\(.*\)\n\t.*/(\S+:\d+)`)

// Error names the check and says how it failed. Of a panic's stack, it shows the innermost calls.
func (f *Failure) Error() string {
	const maxFrames = 6
	detail, stack, _ := strings.Cut(f.Detail, "\ngoroutine ")
	text := fmt.Sprintf("CHECK FAILED: %s: %s", f.Check, detail)
	_, stack, _ = strings.Cut(stack, "\npanic(") // The frames above this one recovered the panic.
	for _, frame := range stackFrame.FindAllStringSubmatch(stack, maxFrames) {
		text += fmt.Sprintf("\n    in %s (%s)", frame[1], frame[2])
	}
	return text
}

// Timeline repeats a failed run, and returns the events that most likely explain its failure.
func (r Result) Timeline() string {
	var events strings.Builder
	w := drawWorld(Options{Seed: r.Seed, Trace: &events, All: true})
	w.schedule(r.Failure.Virtual+1, func() { w.options.Trace = io.Discard }) // A slow run continues after its failure.
	w.run()
	return fmt.Sprintf("Seed %d fails at %d.%06d s. An excerpt of its last faults, elections and steps (→ sends, ⇐ receives, ⇥ is lost):\n\n%s",
		r.Seed, r.Failure.Virtual/second, r.Failure.Virtual%second, excerpt(events.String(), r.Failure))
}

var (
	serverName      = regexp.MustCompile(`\b(n\d+)[@ ,:'\n]`)
	quotedOperation = regexp.MustCompile(`"([^"]+)"`)
	faultEvent      = regexp.MustCompile(`FAULT|BAD DISK|CRASHES|STOPS|START|IS WIPED|IS DESTROYED|partition ends`)
	raftEvent       = regexp.MustCompile(`WINS|steps down|TRUNCATES|INSTALLS|a voter|removes`)
)

// excerpt selects the last few events of several kinds. The very last events alone would not do: they
// often cover only a millisecond, and concern other servers than the one that the failure names.
func excerpt(events string, f *Failure) string {
	lines := slices.Collect(strings.Lines(events))
	selected := make([]bool, len(lines))
	selectLast := func(count int, matches func(line string) bool) {
		for k := len(lines) - 1; k >= 0 && count > 0; k-- {
			if matches(lines[k]) {
				selected[k] = true
				count--
			}
		}
	}
	suspect := firstServer(f.Detail)
	selectLast(20, func(line string) bool { return suspect != "" && firstServer(line) == suspect })
	selectLast(20, func(string) bool { return true })
	selectLast(6, faultEvent.MatchString)
	selectLast(4, raftEvent.MatchString)
	for _, operation := range quotedOperation.FindAllStringSubmatch(f.Detail, -1) {
		selectLast(2, func(line string) bool { return strings.Contains(line, operation[1]) })
	}
	var b strings.Builder
	for k, line := range lines {
		if selected[k] {
			b.WriteString(line)
		}
	}
	return b.String()
}

// firstServer returns the first server that a text names, or "". The ID of a server on a wiped machine
// begins with the machine's name, which does not count.
func firstServer(text string) string {
	match := serverName.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	return match[1]
}
