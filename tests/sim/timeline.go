package sim

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file selects the events that most likely explain a failure. A run has far too many events to
// print them all.

// Timeline repeats a failed run with all events printed, and returns an excerpt of them. The same seed
// gives the same run, so the failure recurs. r.Failure must not be nil.
func (r Result) Timeline() string {
	failedAt := r.Failure.Virtual
	w := drawWorld(Options{Seed: r.Seed, lostEntry: r.Failure.LostEntry})
	events := w.auditPrinted()
	// A run that is merely too slow continues after its failure, but the later events explain nothing.
	w.schedule(failedAt+1, func() { w.options.Trace, w.audit = io.Discard, nil })
	w.run()

	const heading = "Seed %d fails at %d.%06d s. " +
		"An excerpt of its last faults, elections and steps (→ sends, ⇐ receives, ⇥ is lost).\n" + MessageLegend + "\n\n"
	return fmt.Sprintf(heading, r.Seed, failedAt/second, failedAt%second) + excerpt(strings.Join(events.corrected(), ""), r.Failure)
}

// eventLog collects the printed events of an audited run.
type eventLog struct {
	audit *auditor
	lines []string
}

// auditPrinted prints all further events to a log, and audits them.
func (w *world) auditPrinted() *eventLog {
	if w.audit == nil {
		w.audit = newAuditor()
	}
	w.audit.shown, w.audit.found = 0, nil // A script's events are not in the log.
	log := &eventLog{audit: w.audit}
	w.options.Trace, w.options.All = log, true
	return log
}

// Write receives one event from world.printf.
func (l *eventLog) Write(line []byte) (int, error) {
	l.lines = append(l.lines, string(line))
	l.audit.shown++
	return len(line), nil
}

// faultNote marks the first event that the server's state contradicts.
const faultNote = "  ◀ breaks a rule"

func hasFaultNote(line string) bool { return strings.Contains(line, faultNote) }

// corrected returns the events, with the true text in place of each false one.
func (l *eventLog) corrected() []string {
	lines := slices.Clone(l.lines)
	isMarked := false
	for _, c := range l.audit.contradictions() {
		line := strings.Replace(lines[c.Event-1], c.claimed, c.Text, 1)
		if c.Fault != "" && !isMarked {
			isMarked = true
			line = strings.TrimSuffix(line, "\n") + faultNote + "\n"
		}
		lines[c.Event-1] = line
	}
	return lines
}

// lostCommitNote marks the commit of an entry that the run loses later.
const lostCommitNote = "  ◀ commits the entry that is lost"

// noteOnCommit returns lostCommitNote if e is the first commit of the lost entry, and otherwise "".
func (w *world) noteOnCommit(e raft.Event) string {
	lost := w.options.lostEntry
	isFirstCommit := e.Rule == raft.RuleCommit && w.checker.lastCommitted() < lost && lost <= e.Index
	return choose(isFirstCommit, lostCommitNote, "")
}

// These constants say how many of the last events of each kind an excerpt shows.
const (
	excerptAnyEvents       = 20
	excerptSuspectEvents   = 20 // events at the first server that the failure names
	excerptFaults          = 6
	excerptRaftEvents      = 4
	excerptOperationEvents = 2 // events of each operation that the failure quotes
)

// These patterns match the text of events and of failures.
var (
	faultEvent = regexp.MustCompile(`FAULT|BAD DISK|CRASHES|STOPS|START|IS WIPED|IS DESTROYED|partition ends`)
	// raftEvent matches the major changes of leaders, logs and members.
	raftEvent = regexp.MustCompile(`WINS|steps down|TRUNCATES|INSTALLS|a voter|removes`)
	// electionEvent matches the events with which an election begins, and with which a leader comes or goes.
	electionEvent = regexp.MustCompile(`hears from no leader|no majority in time|to take over|WINS|steps down`)
	// quotedOperation matches a client's operation in a failure, such as "set x=1 at n2".
	quotedOperation = regexp.MustCompile(`"([^"]+)"`)
	// serverName matches a name such as n2, unless a dot follows it (see firstServer).
	serverName = regexp.MustCompile(`\b(n\d+)[@ ,:'\n]`)
)

// excerpt selects the last few events of several kinds, and returns them in their original order. The
// very last events alone would not do: they often cover only a millisecond, and concern other servers
// than the server that the failure names.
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

	selectLast(excerptAnyEvents, func(string) bool { return true })
	selectLast(excerptFaults, faultEvent.MatchString)
	selectLast(excerptRaftEvents, raftEvent.MatchString)
	selectLast(1, func(line string) bool { return strings.Contains(line, lostCommitNote) })
	selectLast(1, hasFaultNote)
	suspect := firstServer(f.Detail)
	if suspect != "" {
		selectLast(excerptSuspectEvents, func(line string) bool { return firstServer(line) == suspect })
	}
	quotes := quotedOperation.FindAllStringSubmatch(f.Detail, -1)
	for _, quote := range quotes {
		operation := quote[1]
		selectLast(excerptOperationEvents, func(line string) bool { return strings.Contains(line, operation) })
	}

	var b strings.Builder
	for k, line := range lines {
		if selected[k] {
			b.WriteString(line)
		}
	}
	return b.String()
}

// firstServer returns the first server that a text names, or "". The ID n2.n5 names server n5, which
// has replaced n2 on a wiped machine.
func firstServer(text string) string {
	match := serverName.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	return match[1]
}
