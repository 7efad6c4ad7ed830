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

// This file checks the guarantee "status": what a node tells its operator agrees with what its clients experience.
//
// The check periodically asks each node for the report that "dbdb status" prints. A report says whether the cluster is
// available, whether the node itself is ready, and which of its peers are up. The check expects two things:
//
//   - The report agrees with the outcomes of the workloads' requests to that node, which availability.go records.
//     A node needs time to notice a change, so the report and the outcomes may disagree for up to
//     World.ProgressBound.
//   - The report never counts a peer as up that was already down when the report was requested.

const (
	statusInterval = time.Second // the pause between two requests for a node's report
	statusTimeout  = time.Second // how long a node may take to respond
)

// PollStatus checks the guarantee at every node, until the faults end.
func PollStatus(e *Env) {
	testkit.Concurrently(e.Size, func(node int) {
		p := statusPoller{
			HTTPClient:   e.NewHTTPClient(history.Status, "operator", node, statusTimeout),
			lastNotReady: e.Now(),
		}
		for e.Running() {
			p.poll()
			e.Sleep(statusInterval)
		}
	})
}

// statusPoller polls one node, and remembers for how long the node has been saying the same.
type statusPoller struct {
	*HTTPClient // the operator's client of the node

	hasReport       bool          // The latest poll returned a report.
	saysUnavailable bool          // The latest report called the cluster unavailable.
	saysSameSince   time.Duration // when the unbroken series of reports with this value of saysUnavailable began
	lastNotReady    time.Duration // when the node last said that it was not ready, or gave no report
}

// clusterReport has the fields of GET /v1/cluster that the check uses.
type clusterReport struct {
	Summary api.Summary
	Ready   bool
	Nodes   []struct {
		Name    string
		Answers bool // The peer is up: it responded while the report was made.
	}
}

// poll fetches one report, remembers what it says, and checks it.
func (p *statusPoller) poll() {
	resp := p.Send(http.MethodGet, "/v1/cluster", "")
	var report clusterReport
	err := json.Unmarshal([]byte(resp.Body), &report)
	if resp.Outcome != history.Succeeded || err != nil {
		// A node that gives no report claims nothing, so the time limits begin anew.
		p.hasReport = false
		p.lastNotReady = p.Now()
		return
	}

	p.remember(report, resp.Return)
	evidence := resp.As("status → %s", report.Summary.Text)
	p.checkPeers(report, evidence)
	p.checkAgainstRequests(evidence)
	p.Checked(history.Status, 1)
}

// remember records what the node has said in a report that arrived at the given time.
func (p *statusPoller) remember(report clusterReport, at time.Duration) {
	saysUnavailable := report.Summary.Level == "bad"
	if !p.hasReport || saysUnavailable != p.saysUnavailable {
		p.hasReport = true
		p.saysUnavailable = saysUnavailable
		p.saysSameSince = at
	}
	if !report.Ready {
		p.lastNotReady = at
	}
}

// checkPeers expects that a report counts no node as up that has been down since before the poll.
func (p *statusPoller) checkPeers(report clusterReport, evidence history.Op) {
	for _, peer := range report.Nodes {
		if peer.Answers && p.wasDownSince(peer.Name, evidence.Call) {
			summary := "a report counted " + peer.Name + " as up, although its process had ended before the request"
			p.Violate(verdict.WrongResult, history.Status, summary, evidence)
		}
	}
}

// checkAgainstRequests expects that the node's claims have not contradicted its clients for too long.
func (p *statusPoller) checkAgainstRequests(evidence history.Op) {
	bound := p.World.ProgressBound()
	requests := p.availability.ofNode(p.Node)
	expectedFrom := p.writesExpectedFrom()
	// disagree reports whether a claim and the clients' experience, each unchanged since the given time, have coexisted
	// for longer than the bound. Time without requests does not count.
	disagree := func(claimSince, experienceSince time.Duration) bool {
		return p.Overdue(max(claimSince, experienceSince, expectedFrom), bound)
	}
	violate := func(what string, request history.Op) {
		p.Violate(verdict.NoProgress, history.Status, fmt.Sprintf("for %v, %s", bound, what), request, evidence)
	}

	writesFailSince := requests.lastGoodWrite.Return
	lastFailure := max(requests.lastBadWrite.Return, requests.lastRejectedRead)
	// Successes count only from the end of the latest outage. If a node of the quorum keeps restarting, the reports may
	// rightly miss that node, although each request outlasts the restart and succeeds.
	allSucceedSince := max(lastFailure, p.availability.lastRecovery())
	switch {
	case !p.saysUnavailable && disagree(p.saysSameSince, writesFailSince):
		violate("a node reported a working cluster while all its writes failed", requests.lastBadWrite)
	case disagree(p.lastNotReady, writesFailSince):
		violate("a node was ready while all its writes failed", requests.lastBadWrite)
	case disagree(p.lastNotReady, requests.rejectsReadsSince()):
		firstRejected := requests.rejectedReads[0]
		violate("a node was ready while it rejected all reads", firstRejected)
	case p.saysUnavailable && disagree(p.saysSameSince, allSucceedSince):
		violate("a node reported an unavailable cluster while all its requests succeeded", requests.lastGoodWrite)
	}
}

// wasDownSince reports whether the named node went down before the given time, and is still down.
func (e *Env) wasDownSince(name string, at time.Duration) bool {
	for node := range e.Size {
		if history.NodeName(node) == name {
			downSince := e.availability.ofNode(node).downSince
			isDown := downSince != 0
			return isDown && downSince < at
		}
	}
	return false
}
