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

// startCollectingNodeStates runs collectNodeStates in the background. The caller holds e.mu.
func (e *Env) startCollectingNodeStates() {
	e.statesCollected = make(chan struct{})
	go e.collectNodeStates()
}

// collectNodeStates asks each node for its status, and adds a description of the answers to the result. It then closes
// e.statesCollected.
func (e *Env) collectNodeStates() {
	const timeout = 2 * time.Second
	states := make([]string, e.Size)
	testkit.Concurrently(e.Size, func(node int) {
		operator := e.NewHTTPClient(noGuarantee, "operator", node, timeout)
		status := operator.Status()
		states[node] = history.NodeName(node) + " " + describeNode(status)
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	e.result.NodeStates = states
	close(e.statesCollected)
}

// abortAfterNodeStates aborts the run. If collectNodeStates has been started, it first waits for that function, whose
// requests the abort would cancel.
func (e *Env) abortAfterNodeStates() {
	e.mu.Lock()
	collected := e.statesCollected
	e.mu.Unlock()
	if collected != nil {
		<-collected
	}
	e.abort()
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
