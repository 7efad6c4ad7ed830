package run

import (
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file checks one part of the guarantee progress. If a firewall keeps a majority from connecting to the leader,
// the leader logs a warning and hands its leadership over. A leader must never do that without a firewall, because each
// needless handover interrupts the clients. The check expects the warning only from nodes that have had a firewall.

// handoverWarning is part of the line that such a leader logs.
const handoverWarning = "a majority cannot connect to "

// NoteFirewall records that connections to a node are about to be blocked. For the rest of the run, that node may hand
// its leadership over.
func (r *Run) NoteFirewall(node int) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	a.nodes[node].hadFirewall = true
}

// checkHandover reports a violation if a line of a node's log announces a handover that no firewall explains.
func (r *Env) checkHandover(node int, line string) {
	if !strings.Contains(line, handoverWarning) || r.availability.of(node).hadFirewall {
		return
	}
	const complaint = " gave up its leadership as unreachable, although no connection to it was ever blocked"
	r.report(history.Violation{
		Kind:      verdict.NoProgress,
		Guarantee: history.Progress,
		Summary:   history.NodeName(node) + complaint,
		At:        r.loggedBy(line),
	})
}
