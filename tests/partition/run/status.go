package run

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file checks the guarantee status: what a node tells its operator agrees with what its clients experience.
//
// Once a second, the check asks each node for the report that dbdb status prints. It compares the report with the
// outcomes of the workloads' requests to that node, which availability.go records. A node needs time to notice a change,
// so the two may disagree for up to World.ProgressBound. But a report must never count a node as up that was already
// down when the report was requested.

// PollStatus checks the guarantee at every node, until the faults end.
func PollStatus(r *Env) {
	testkit.Concurrently(r.Size, func(node int) {
		p := statusPoller{
			HTTPClient:   r.NewHTTPClient(history.Status, "operator", node, time.Second),
			lastNotReady: r.Now(),
		}
		for r.Running() {
			p.poll()
			r.Sleep(time.Second)
		}
	})
}

// statusPoller polls one node, and remembers for how long the node has been saying the same.
type statusPoller struct {
	*HTTPClient
	hasClaim        bool          // The latest poll returned a report.
	saysUnavailable bool          // That report called the cluster unavailable.
	claimSince      time.Duration // when the unbroken series of reports with the same claim began
	lastNotReady    time.Duration // when the node last said that it was not ready, or gave no report
}

// clusterReport has the fields of GET /v1/cluster that the check uses.
type clusterReport struct {
	Summary api.Summary
	Ready   bool
	Nodes   []struct {
		Name    string
		Answers bool
	}
}

// poll fetches one report, and checks it.
func (p *statusPoller) poll() {
	resp := p.Send(http.MethodGet, "/v1/cluster", "")
	var report clusterReport
	err := json.Unmarshal([]byte(resp.Body), &report)
	if resp.Outcome != history.Succeeded || err != nil {
		// A node that gives no report claims nothing, so the time limits begin anew.
		p.hasClaim = false
		p.lastNotReady = p.Now()
		return
	}

	saysUnavailable := report.Summary.Level == "bad"
	if !p.hasClaim || saysUnavailable != p.saysUnavailable {
		p.hasClaim = true
		p.saysUnavailable = saysUnavailable
		p.claimSince = resp.Return
	}
	if !report.Ready {
		p.lastNotReady = resp.Return
	}

	polled := resp.As("status → %s", report.Summary.Text)
	p.checkPeers(report, polled)
	p.checkAgainstRequests(polled)
	p.Checked(history.Status, 1)
}

// checkPeers expects that a report counts no node as up that has been down since before the poll.
func (p *statusPoller) checkPeers(report clusterReport, polled history.Op) {
	for _, peer := range report.Nodes {
		if peer.Answers && p.wasDownSince(peer.Name, polled.Call) {
			summary := "a report counted " + peer.Name + " as up, although its process had ended before the request"
			p.Violate(verdict.WrongResult, history.Status, summary, polled)
		}
	}
}

// checkAgainstRequests expects that the node's claims have not contradicted its clients for too long.
func (p *statusPoller) checkAgainstRequests(polled history.Op) {
	bound := p.World.ProgressBound()
	requests := p.availability.of(p.Node)
	expectedFrom := p.writesExpectedFrom()
	// disagree reports whether a claim and the clients' experience, each unchanged since the given time, have coexisted
	// for longer than the bound. Time without requests does not count.
	disagree := func(claimSince, experienceSince time.Duration) bool {
		return p.Overdue(max(claimSince, experienceSince, expectedFrom), bound)
	}
	violate := func(what string, request history.Op) {
		p.Violate(verdict.NoProgress, history.Status, fmt.Sprintf("for %v, %s", bound, what), request, polled)
	}

	writesFailSince := requests.lastSuccess.Return
	// The end of an outage also restarts this time. If a node of the quorum keeps restarting, the reports may rightly
	// miss that node, although each request outlasts the restart and succeeds.
	allSucceedSince := max(requests.lastFailure.Return, requests.lastRejectedRead, p.availability.lastRecovery())
	switch {
	case !p.saysUnavailable && disagree(p.claimSince, writesFailSince):
		violate("a node reported a working cluster while all its writes failed", requests.lastFailure)
	case disagree(p.lastNotReady, writesFailSince):
		violate("a node was ready while all its writes failed", requests.lastFailure)
	case disagree(p.lastNotReady, requests.rejectsReadsSince()):
		violate("a node was ready while it rejected all reads", requests.rejectedReads[0])
	case p.saysUnavailable && disagree(p.claimSince, allSucceedSince):
		violate("a node reported an unavailable cluster while all its requests succeeded", requests.lastSuccess)
	}
}

// wasDownSince reports whether the named node went down before the given time, and is still down.
func (r *Env) wasDownSince(name string, at time.Duration) bool {
	for node := range r.Size {
		if history.NodeName(node) == name {
			downSince := r.availability.of(node).downSince
			return downSince != 0 && downSince < at
		}
	}
	return false
}
