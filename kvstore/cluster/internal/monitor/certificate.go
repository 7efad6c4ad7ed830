package monitor

import (
	"fmt"
	"time"

	"dbdb/kvstore/api"
)

// SetCertificate sets the validity that this node reports in its status, from which its peers learn it.
func (mon *Monitor) SetCertificate(c api.Certificate) { mon.certificate.Store(&c) }

// withCertificates adds the warnings about certificates to a summary. It leaves out nodes that do not respond,
// whose files may have been replaced since. Nodes with the same warning share a sentence.
func withCertificates(summary api.Summary, nodes []api.NodeReport) api.Summary {
	var warnings []string
	names := map[string][]string{}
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
