package monitor

import (
	"fmt"
	"time"

	"dbdb/kvstore/api"
)

// This file adds sentences to a summary about single nodes that need an operator.

// SetCertificate records the validity period of this node's certificate. Peers learn the period from
// this node's status.
func (mon *Monitor) SetCertificate(c api.Certificate) { mon.certificate.Store(&c) }

// certificateWarning describes an HTTPS certificate that is invalid or expires soon.
func certificateWarning(status api.StatusReply) string {
	if status.Certificate == nil {
		return ""
	}
	return status.Certificate.Warning(time.Now())
}

// tokenFileWarning describes a token file with which the node could not start.
func tokenFileWarning(status api.StatusReply) string {
	switch {
	case status.TokenFile.Missing:
		return "--token-file is missing, and a restart needs it"
	case status.TokenFile.Error != "":
		return "--token-file must be corrected: " + status.TokenFile.Error
	}
	return ""
}

// NoteRenamedMount sets MountRenamed in this node's status.
func (mon *Monitor) NoteRenamedMount() { mon.mountRenamed.Store(true) }

// mountWarning describes a directory of secrets that the host may have swapped for another.
func mountWarning(status api.StatusReply) string {
	if !status.MountRenamed {
		return ""
	}
	return "mounted secrets may be outdated until a restart, because the host has renamed a folder above them"
}

// withNodeWarnings adds each node's warning to a summary, unless warningOf returns "". Nodes with the
// same warning share a sentence. A node that does not respond is skipped, because its files may have
// been replaced since its last response.
func withNodeWarnings(summary api.Summary, nodes []api.NodeReport, warningOf func(api.StatusReply) string) api.Summary {
	var warnings []string
	names := map[string][]string{} // the nodes that have each warning
	for _, n := range nodes {
		warning := warningOf(n.Status)
		if !n.Answers || warning == "" {
			continue
		}
		if names[warning] == nil {
			warnings = append(warnings, warning)
		}
		names[warning] = append(names[warning], n.Name)
	}
	for _, warning := range warnings {
		summary = withWarning(summary, fmt.Sprintf("On %s, the %s.", joinNames(names[warning], "and"), warning))
	}
	return summary
}

// withExclusions names the members that the leader has excluded for lost entries. An exclusion lasts as
// long as the leadership, even if the member returns with all its entries. Only the operator knows
// whether it has, so the advice has two cases.
func withExclusions(summary api.Summary, leader string, nodes []api.NodeReport) api.Summary {
	const text = `The leader has excluded %[1]s, which had lost entries. If %[1]s runs on its latest data directory again, ` +
		`run "dbdb transfer". Otherwise follow "Replace a node's data" in the manual's recovery.md.`
	for _, n := range nodes {
		if n.Name != leader || !n.Answers {
			continue
		}
		for _, m := range n.Status.Members {
			if m.LostEntries {
				summary = withWarning(summary, fmt.Sprintf(text, m.Name))
			}
		}
	}
	return summary
}

// withWarning appends a warning to a summary, which is then no longer good.
func withWarning(summary api.Summary, warning string) api.Summary {
	summary.Text += " " + warning
	if summary.Level == "good" {
		summary.Level = "warning"
	}
	return summary
}
