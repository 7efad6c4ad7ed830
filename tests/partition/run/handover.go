package run

import (
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file checks one part of the guarantee "progress". If a firewall keeps a majority from connecting to the leader,
// the leader logs a warning and transfers its leadership. A leader must never do that without a firewall, because each
// needless transfer interrupts the clients.
//
// WatchLogs passes each line of the nodes' logs here. The check expects the warning only from a node that has been
// behind a firewall. A firewall that is too brief to justify a transfer does not count (see nemesis/firewalls.go).

// handoverWarning is part of the line that an unreachable leader logs before the transfer.
var handoverWarning = testkit.Phrase("kvstore/cluster/handover.go", "a majority cannot connect to ")

// NoteFirewall records that connections to a node are about to be blocked. For the rest of the run, that node may
// transfer its leadership as unreachable.
func (r *Run) NoteFirewall(node int) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	a.nodes[node].hadFirewall = true
}

// checkHandover reports a violation if a line of a node's log announces a transfer that no firewall explains.
func (e *Env) checkHandover(node int, line string) {
	if !strings.Contains(line, handoverWarning) {
		return
	}
	if e.availability.ofNode(node).hadFirewall {
		return
	}
	const complaint = " gave up its leadership as unreachable, although no firewall had blocked it for long"
	e.report(history.Violation{
		Kind:      verdict.NoProgress,
		Guarantee: history.Progress,
		Summary:   history.NodeName(node) + complaint,
		At:        e.latestTimeOf(line),
	})
}
