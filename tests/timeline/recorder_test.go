package timeline

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/raft"
	"dbdb/tests/play"
	"dbdb/tests/sim"
)

// This file records what the nodes do, and draws it with the diagrams of the transcripts.

// event is one thing that a node has done.
type event struct {
	at     time.Duration // since the recording began
	node   int
	kind   string // the attribute "event" of a log line, or one of the constants below
	text   string
	peer   int // the other node, or 0
	source string
	rule   raft.Event // set if the kind is transition
}

const (
	transition = "transition" // the core has followed one of its rules
	crash      = "crash"
)

// resolution is the precision of a timeline. It hides the microseconds that a message needs per byte.
const resolution = 100 * time.Microsecond

// recorder collects the events of all nodes, between the calls of start and stop.
type recorder struct {
	mu      sync.Mutex
	began   time.Time // zero unless the recorder is running
	events  []event
	crashed int // the node that has crashed, or 0
}

func (r *recorder) start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = time.Now()
}

func (r *recorder) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = time.Time{}
}

func (r *recorder) add(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The goroutines of a crashed node run on for a moment, but can no longer affect the others.
	if r.began.IsZero() || e.node == r.crashed {
		return
	}
	if e.kind == crash {
		r.crashed = e.node
	}
	e.at = time.Since(r.began).Round(resolution)
	r.events = append(r.events, e)
}

// recorded returns the events so far, by time. Simultaneous events of different nodes are independent,
// and the scheduler decides their order, so they are sorted by node.
func (r *recorder) recorded() []event {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := slices.Clone(r.events)
	slices.SortStableFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.node, b.node))
	})
	return events
}

// trace is the Tracer of every node's core.
func (r *recorder) trace(e raft.Event) {
	e.Peer = raft.NodeID(e.Peer.Name()) // drops the random part of the ID
	r.add(event{
		node:   nodeNumber(e.Node.Name()),
		kind:   transition,
		text:   fmt.Sprintf("%s  [%s]", sim.TransitionText(e), e.Rule),
		peer:   nodeNumber(string(e.Peer)),
		source: source(),
		rule:   e,
	})
}

// logHandler records the steps that one node logs.
type logHandler struct {
	recorder *recorder
	node     int
}

func (logHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h logHandler) WithAttrs([]slog.Attr) slog.Handler     { return h }
func (h logHandler) WithGroup(string) slog.Handler          { return h }

func (h logHandler) Handle(_ context.Context, line slog.Record) error {
	attrs := map[string]string{}
	line.Attrs(func(a slog.Attr) bool {
		attrs[a.Key] = a.Value.String()
		return true
	})
	// A line with a rule repeats a transition that the Tracer has recorded.
	if attrs["event"] == "" || attrs["rule"] != "" {
		return nil
	}
	h.recorder.add(event{
		node:   h.node,
		kind:   attrs["event"],
		text:   strings.TrimPrefix(line.Message, nodeName(h.node)+" "),
		peer:   nodeNumber(attrs["peer"]),
		source: source(),
	})
	return nil
}

// nodeNumber returns 2 for "node2", and 0 for "".
func nodeNumber(name string) (number int) {
	_, _ = fmt.Sscanf(name, "node%d", &number)
	return number
}

// source returns the line that has caused the event being recorded, such as "raft/leader.go:104". That
// is the innermost caller in the shipped code, apart from the files that only trace and log.
func source() string {
	callers := make([]uintptr, 32)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	own, _ := frames.Next()
	root := strings.TrimSuffix(own.File, "tests/timeline/recorder_test.go")
	for {
		frame, more := frames.Next()
		isShipped := strings.HasPrefix(frame.Function, "dbdb/") && !strings.HasPrefix(frame.Function, "dbdb/tests/")
		onlyReports := slices.Contains([]string{"trace.go", "logging.go", "debuglog.go"}, path.Base(frame.File))
		if isShipped && !onlyReports {
			return fmt.Sprintf("%s:%d", strings.TrimPrefix(frame.File, root), frame.Line)
		}
		if !more {
			return ""
		}
	}
}

// draw returns the diagram of the events of three nodes, of which node1 leads at first.
func draw(events []event) string {
	var d play.Diagram
	for number := 1; number <= 3; number++ {
		d.Lanes = append(d.Lanes, play.Lane{Name: nodeName(number), Up: true, State: raft.Follower})
	}
	d.Lanes[0].State = raft.Leader

	for k, e := range events {
		row := play.Row{At: e.node, Mark: mark(e), Text: e.text, Source: e.source}
		if k == 0 || e.at != events[k-1].at {
			row.Margin = fmt.Sprintf("%5.1f", e.at.Seconds()*1000)
		}
		if from := sender(events, k); from != 0 {
			row.From = from
			row.To = e.node
		}
		d.Add(row)
		switch e.kind {
		case transition:
			d.Lanes[e.node-1].State = e.rule.State
		case crash:
			d.Lanes[e.node-1].Up = false
		}
	}
	return d.String()
}

func mark(e event) string {
	switch e.kind {
	case transition:
		return play.RoleMark(e.rule)
	case "forward", "send", "acknowledge", "request-read-index":
		return play.MarkSent
	case "sync":
		return play.MarkSaved
	case crash:
		return play.MarkCrashed
	}
	return play.MarkOther
}

// sender returns the node whose message has caused events[k], or 0. One message may cause several
// transitions in a row, and only the first of them gets the arrow.
func sender(events []event, k int) int {
	first := events[k]
	switch first.kind {
	case "forwarded":
		return lastForwarder(events[:k]) // the leader does not know the sender
	case "vote", "read-index", "result":
		return first.peer
	}
	isInRow := func(e event) bool { return e.kind == transition && e.at == first.at && e.node == first.node }
	if k > 0 && isInRow(events[k-1]) {
		return 0
	}
	for _, e := range events[k:] {
		if !isInRow(e) {
			break
		}
		if e.peer != 0 {
			return e.peer
		}
	}
	return 0
}

func lastForwarder(events []event) int {
	for _, e := range slices.Backward(events) {
		if e.kind == "forward" {
			return e.node
		}
	}
	return 0
}
