package run

import (
	"fmt"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
)

// This file records the state of every node when a run makes no progress. A client's timeout alone says little, because
// the node that is stuck is often not the node for which the client waits.

// startPoll begins to ask the nodes for their states. The caller holds r.mu.
func (r *Env) startPoll() {
	r.polled = make(chan struct{})
	go r.pollNodes()
}

// pollNodes adds a description of each node to the result, and then closes r.polled.
func (r *Env) pollNodes() {
	const timeout = 2 * time.Second
	states := make([]string, r.Size)
	testkit.Concurrently(r.Size, func(node int) {
		operator := r.NewHTTPClient(noGuarantee, "operator", node, timeout)
		states[node] = history.NodeName(node) + " " + describeNode(operator.Status())
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.NodeStates = states
	close(r.polled)
}

// abortAfterPoll aborts the run. It first waits for a poll that has begun, because the abort would cancel the poll's
// requests.
func (r *Env) abortAfterPoll() {
	r.mu.Lock()
	polled := r.polled
	r.mu.Unlock()
	if polled != nil {
		<-polled
	}
	r.abort()
}

// describeNode turns a status into the rest of a sentence that begins with the node's name. The zero status stands for
// a node that has not responded.
func describeNode(status api.StatusReply) string {
	switch {
	case status.Name == "":
		return "does not respond"
	case status.Cluster == "":
		return "is in no cluster"
	}
	text := fmt.Sprintf("is %s in term %d, log to %d, commit %d, applied %d, snapshot %d; members:",
		status.State, status.Term, status.LastIndex, status.CommitIndex, status.AppliedIndex, status.SnapshotIndex)
	for _, member := range status.Members {
		text += " " + member.Name
		if member.Role != "voter" {
			text += fmt.Sprintf(" (%s)", member.Role)
		}
	}
	if !status.Ready {
		text += "; NOT READY"
	}
	if len(status.CannotConnectTo) > 0 {
		text += "; cannot connect to " + strings.Join(status.CannotConnectTo, ", ")
	}
	if status.CatchingUp != nil {
		text += "; " + status.CatchingUp.Detail
	}
	return text
}
