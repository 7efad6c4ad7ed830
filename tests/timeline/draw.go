package timeline

import (
	"slices"
	"time"

	"dbdb/raft"
	"dbdb/tests/sim/play"
)

// Legend explains the diagrams of Draw.
const Legend = `│ follower  ┆ candidate  ┃ leader  ○ sends  ├──▶ arrives  ▪ fsync done  • client or forwarding
F2 P2 C2 L2: a follower, pre-candidate, candidate or leader of term 2 follows the [rule] of the paper
`

// Draw returns a diagram of the events. It has a lane for each node, which begins in the given state.
// formatTime must return at most five characters.
func Draw(states []raft.State, events []Event, formatTime func(time.Duration) string) string {
	var d play.Diagram
	for k, state := range states {
		d.Lanes = append(d.Lanes, play.Lane{Name: nodeName(k + 1), Up: true, State: state})
	}
	lastTime := ""
	for k, e := range events {
		if !e.Hidden {
			row := play.Row{At: e.Node, Mark: mark(e), Text: e.Text, Source: e.Source}
			if now := formatTime(e.At); now != lastTime {
				row.Margin = now
				lastTime = now
			}
			if from := sender(events, k); from != 0 && from <= len(d.Lanes) {
				row.From = from
				row.To = e.Node
			}
			d.Add(row)
		}
		if e.Node != 0 {
			updateLane(&d.Lanes[e.Node-1], e)
		}
	}
	return d.String()
}

func updateLane(lane *play.Lane, e Event) {
	switch e.Kind {
	case Transition:
		lane.Up = true
		lane.State = e.Rule.State
	case Notice, Restart:
		lane.Up = true
	case Crash:
		lane.Up = false
		lane.State = raft.Follower
	}
}

func mark(e Event) string {
	if e.Node == 0 {
		return ""
	}
	switch e.Kind {
	case Transition:
		return play.RoleMark(e.Rule)
	case "forward", "send", "acknowledge", "request-read-index":
		return play.MarkSent
	case "sync":
		return play.MarkSaved
	case Crash:
		return play.MarkCrashed
	}
	return play.MarkOther
}

// unprompted has the rules that name a peer, although no message from that peer need have caused them.
var unprompted = []raft.Rule{raft.RuleLeaderDown, raft.RuleSnapshotSent, raft.RuleCaughtUp, raft.RuleRemove, raft.RuleTransfer, raft.RuleTransferOver}

// sender returns the node whose message has caused events[k], or 0. One message may cause several
// transitions in a row, and only the first of them gets the arrow.
func sender(events []Event, k int) int {
	first := events[k]
	switch first.Kind {
	case "forwarded":
		return lastForwarder(events[:k]) // the leader does not know the sender
	case "vote", "read-index", "result":
		return first.Peer
	}
	isInRow := func(e Event) bool { return e.Kind == Transition && e.At == first.At && e.Node == first.Node }
	if k > 0 && isInRow(events[k-1]) {
		return 0
	}
	for _, e := range events[k:] {
		if !isInRow(e) {
			break
		}
		if e.Peer != 0 && !slices.Contains(unprompted, e.Rule.Rule) {
			return e.Peer
		}
	}
	return 0
}

func lastForwarder(events []Event) int {
	for _, e := range slices.Backward(events) {
		if e.Kind == "forward" {
			return e.Node
		}
	}
	return 0
}
