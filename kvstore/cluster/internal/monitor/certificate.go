package monitor

import (
	"fmt"
	"time"

	"dbdb/kvstore/api"
)

// This file warns about HTTPS certificates that are invalid or expire soon.

// SetCertificate records the validity period of this node's certificate. Peers learn the period from
// this node's status.
func (mon *Monitor) SetCertificate(c api.Certificate) { mon.certificate.Store(&c) }

// withCertificates adds the nodes' certificate warnings to a summary. Nodes with the same warning
// share a sentence. A node that does not respond is skipped, because its certificate may have been
// replaced since its last response.
func withCertificates(summary api.Summary, nodes []api.NodeReport) api.Summary {
	var warnings []string
	names := map[string][]string{} // the nodes that have each warning
	for _, n := range nodes {
		if !n.Answers || n.Status.Certificate == nil {
			continue
		}
		warning := n.Status.Certificate.Warning(time.Now())
		if warning == "" {
			continue
		}
		if names[warning] == nil {
			warnings = append(warnings, warning)
		}
		names[warning] = append(names[warning], n.Name)
	}
	for _, warning := range warnings {
		summary.Text += fmt.Sprintf(" On %s, the %s.", joinNames(names[warning], "and"), warning)
	}
	if len(warnings) > 0 && summary.Level == "good" {
		summary.Level = "warning"
	}
	return summary
}
