package lab

// Go cannot catch os.Exit, or a panic in a goroutine that a server has started. So the test replays such a run twice.
// The first replay counts the events before the crash. The second reports the failure at the last of those events.

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

const (
	raceRule     = "No data races (the Go memory model)"
	crashRule    = "A server must not crash" + ofThisLab
	labCrashRule = "None: the lab itself has crashed"
	// eventMark is what the first replay prints after each event.
	eventMark = 0
)

var crashStart = regexp.MustCompile(`panic: |fatal error: |WARNING: DATA RACE`)

// lastWords keeps the beginning of Go's report of a crash, or else the end of a worker's output. A server may print
// without end.
type lastWords struct {
	text     []byte
	hasCrash bool
	events   int
}

func (l *lastWords) Write(data []byte) (int, error) {
	const maxCrashBytes, maxOtherBytes = 16 << 10, 300
	l.events += bytes.Count(data, []byte{eventMark})
	l.text = append(l.text, bytes.ReplaceAll(data, []byte{eventMark}, nil)...)
	if start := crashStart.FindIndex(l.text); start != nil && !l.hasCrash {
		l.hasCrash = true
		l.text = l.text[start[0]:]
	}
	if l.hasCrash {
		l.text = l.text[:min(len(l.text), maxCrashBytes)]
	} else {
		l.text = l.text[max(0, len(l.text)-maxOtherBytes):]
	}
	return len(data), nil
}

// result describes a worker that has ended without a verdict.
func (l *lastWords) result(job Job, exitError error) Result {
	r := Result{Job: job, Rule: crashRule, Explanation: string(l.text), Events: l.events, HasExited: true}
	if strings.HasPrefix(r.Explanation, "WARNING: DATA RACE") {
		r.Rule = raceRule
		r.Explanation += "\nTwo goroutines have used the same variable at the lines above, and did not both hold the mutex."
	} else if !l.hasCrash {
		r.Explanation = fmt.Sprintf("the process ends (%v). Its last output was %q.%s", exitError, l.text, describeExits())
	}
	return r
}

// unwrittenPanic matches the panic of an empty function in the handout, and its place if the lab has added that.
var unwrittenPanic = regexp.MustCompile(`panics?: (\w+ is not written yet: see part \d in README\.md)(\n +\S+ in \S+)?`)

// Unwritten names the empty function that has ended the run, or returns "". The student has then broken no rule.
func (r Result) Unwritten() string {
	match := unwrittenPanic.FindStringSubmatch(r.Explanation)
	if r.Rule != crashRule || match == nil {
		return ""
	}
	return match[1] + match[2]
}

// foreseeCrash is the first replay. It returns nil unless the job's first run crashes.
func foreseeCrash(job Job) *Result {
	job.Count = 1
	job.CountsEvents = true
	r := runWorker(job)[0]
	if !r.HasExited || r.Rule != crashRule {
		return nil
	}
	return &r
}

// withEvents adds the events and the states to a crash, unless the crash does not repeat.
func withEvents(failure Result) Result {
	if !failure.HasExited {
		return failure
	}
	job := failure.Job
	job.Count = 1
	job.Crash = foreseeCrash(job)
	if replayed := runWorker(job)[0]; replayed.Rule == failure.Rule || replayed.Rule == labCrashRule {
		return replayed
	}
	return failure
}

// anticipateCrash runs after each event.
func (w *world) anticipateCrash() {
	if w.CountsEvents {
		fmt.Printf("%c", eventMark)
	}
	if w.Crash == nil || w.Crash.Events != len(w.events) {
		return
	}
	rule, message := crashRule, w.Crash.Explanation
	if crashStart.MatchString(message) {
		firstLine, _, _ := strings.Cut(message, "\n")
		_, stack, _ := strings.Cut(message, "[running")
		stack, _, _ = strings.Cut(stack, "\n\n")
		rule, message = w.explainPanic(parseStack(stack))
		message = firstLine + "\n" + message
	}
	publish(w.describeFailure(w.now(), w.events[len(w.events)-1].node, rule, "or soon after, %s", message))
	if isWorker() { // Otherwise the real crash follows, with the log lines that lead to it.
		os.Exit(1)
	}
}

// reportPanic must be deferred. n is the node whose code the goroutine has entered, or nil.
func (w *world) reportPanic(n *node) {
	problem := recover()
	if problem == nil {
		return
	}
	rule, explanation := w.explainPanic(callers(allFrames).resolve())
	if rule == labCrashRule {
		w.fail(nil, rule, "the lab panics: %v\n%s", problem, explanation)
	}
	w.fail(n, rule, "%v panics: %v\n%s", n, problem, explanation)
}

// explainPanic says whose code has panicked, and where.
func (p program) explainPanic(stack []runtime.Frame) (rule, explanation string) {
	own := p.keepOwn(stack)
	if place, isInLab := p.placeInLab(stack); isInLab {
		return labCrashRule, fmt.Sprintf("      lab/%s:%d\n%v%s", path.Base(place.File), place.Line, own, labCrashHelp)
	}
	if own.innermost().file == "log.go" {
		return crashRule, own.String() + logPanicHelp
	}
	return crashRule, own.String()
}

const labCrashHelp = "Unless that message is about one of your types or arguments, this is a bug in the lab, and not in your Raft."

const logPanicHelp = `Your code has asked the log for an index that is beyond its last entry, or inside its snapshot.
The number in the panic is a position in Entries, which is negative inside the snapshot. Where does the index come from?
  - nextIndex: Each new leader must reset it. Ignore a reply from an older term. A reply may also be late or
    repeated, so compute nextIndex from that call's args, and do not add or subtract.
  - PrevLogIndex: It may be beyond the follower's log, so compare it with the last index first.
  - lastApplied: The next entry to apply is lastApplied+1. After a restore, lastApplied must be the snapshot's index.
  - commitIndex: A request must not lower it, nor raise it beyond the request's last new entry.
  - Any of them: A snapshot may have replaced the entry. The leader then sends the snapshot, and a follower skips the entry.`

// serverLog shows the output of package log only with -v. It turns must and log.Fatal into a failure.
type serverLog struct{ w *world }

func (l serverLog) Write(line []byte) (int, error) {
	const framesToFatal = 2
	caller, _, _, _ := runtime.Caller(framesToFatal)
	if strings.HasPrefix(runtime.FuncForPC(caller).Name(), "log.Fatal") {
		hint := ""
		if bytes.Contains(line, []byte(errNoReply.Error())) {
			hint = "A call can fail at any time, and the server must carry on."
		}
		l.w.mu.Lock()
		defer l.w.mu.Unlock() // If the report itself panics, the deferred calls need the mutex.
		l.w.fail(nil, crashRule, "must or log.Fatal ends a server: %s%v%s", line, l.w.ownFrames(callers(allFrames)), hint)
	}
	if testing.Verbose() {
		return os.Stderr.Write(line)
	}
	return len(line), nil
}
