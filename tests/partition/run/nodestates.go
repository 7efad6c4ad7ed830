package run

import (
	"fmt"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
)

// This file records the nodes' states when a run makes no progress. The node that is stuck is often not the one for
// which a client waits.

// pollNodes asks all nodes for their status.
func (r *Env) pollNodes() {
	states := make([]string, r.Size)
	testkit.Concurrently(r.Size, func(node int) {
		status := r.NewHTTPClient("", "operator", node, 2*time.Second).Status()
		states[node] = history.NodeName(node) + " " + describeNode(status)
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.NodeStates = states
	close(r.polled)
}

// abortAfterPoll aborts the run. If pollNodes has begun, it may finish first.
func (r *Env) abortAfterPoll() {
	r.mu.Lock()
	polled := r.polled
	r.mu.Unlock()
	if polled != nil {
		<-polled
	}
	r.abort()
}

func describeNode(st api.StatusReply) string {
	switch {
	case st.Name == "":
		return "does not respond"
	case st.Cluster == "":
		return "is in no cluster"
	}
	text := fmt.Sprintf("is %s in term %d, log to %d, commit %d, applied %d, snapshot %d; members:",
		st.State, st.Term, st.LastIndex, st.CommitIndex, st.AppliedIndex, st.SnapshotIndex)
	for _, m := range st.Members {
		text += " " + m.Name
		if m.Role != "voter" {
			text += fmt.Sprintf(" (%s)", m.Role)
		}
	}
	if !st.Ready {
		text += "; NOT READY"
	}
	if len(st.CannotConnectTo) > 0 {
		text += "; cannot connect to " + strings.Join(st.CannotConnectTo, ", ")
	}
	if st.CatchingUp != nil {
		text += "; " + st.CatchingUp.Detail
	}
	return text
}
