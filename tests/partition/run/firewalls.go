package run

import (
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file checks that a leader gives way only if a firewall gave it a reason.

// handover is part of the warning that such a leader logs.
const handover = "a majority cannot connect to "

// NoteFirewall records that connections to a node are about to be blocked.
func (r *Run) NoteFirewall(node int) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	a.nodes[node].hadFirewall = true
}

// checkHandover judges one line of a node's log.
func (r *Env) checkHandover(node int, line string) {
	if strings.Contains(line, handover) && !r.availability.of(node).hadFirewall {
		summary := history.NodeName(node) + " gave up its leadership as unreachable, although no connection to it was ever blocked"
		r.report(history.Violation{Kind: verdict.NoProgress, Guarantee: history.Progress, Summary: summary, At: r.loggedBy(line)})
	}
}
