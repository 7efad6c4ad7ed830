package workload

// This file checks replicas: all nodes end with the same keys, values, indexes and TTLs.
//
// After the faults, the workload scans the whole store at every node. Two scans at the same log index must be equal.
// The other workloads would miss a node that has diverged, unless they happened to read the affected key there.

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// compareReplicas waits until the users have stopped writing, and then compares each other node with the first node.
func compareReplicas(env *run.Env) {
	c := env.NewHTTPClient(history.Replicas, "inspector", firstNode, run.NodeTimeout)
	// This key outlasts the run, so the comparison notices if a snapshot loses TTLs.
	lastingPath := fmt.Sprint(keyPath(run.LastingKey), "?ttl=", oneDayTTL)
	c.Send(http.MethodPut, lastingPath, "so that every snapshot has a TTL")

	// The history is complete once the users of users.go have made their last writes.
	for env.Ctx.Err() == nil && !env.Recorded.IsComplete.Load() {
		env.Sleep(100 * time.Millisecond)
	}
	for node := firstNode + 1; node < env.Size; node++ {
		env.Await("two nodes are scanned at the same index", func() bool { return compareWithFirst(c, node) })
	}
}

// compareWithFirst requires a node to have the same state as the first node. It returns false if it could not compare
// them, because a scan failed or the log grew between the scans.
func compareWithFirst(c *run.HTTPClient, node int) (hasCompared bool) {
	first := scanNode(c, firstNode)
	other := scanNode(c, node)
	// If only the other scan has failed, it has no marker, so the markers differ too.
	if first.Outcome != history.Succeeded || first.marker != other.marker {
		return false
	}
	c.Checked(history.Replicas, len(first.keyLines))
	if !slices.Equal(first.keyLines, other.keyLines) {
		c.Violate(verdict.WrongResult, history.Replicas, "two nodes have different states at the same index",
			first.As("only here: %.120s", first.lineMissingFrom(other)),
			other.As("only here: %.120s", other.lineMissingFrom(first)))
	}
	return true
}

// nodeScan is a node's response to a scan of all keys.
type nodeScan struct {
	history.Op
	keyLines []string // Each line has a key with its value, index and TTL.
	marker   string   // This last line has the log index of the scanned state.
}

// scanNode points c at a node, and scans all keys there.
func scanNode(c *run.HTTPClient, node int) nodeScan {
	c.Node = node
	resp := c.Send(http.MethodGet, "/v1/kv", "")
	lines := strings.Split(strings.TrimSpace(resp.Body), "\n")
	last := len(lines) - 1
	return nodeScan{Op: resp.Op, keyLines: lines[:last], marker: lines[last]}
}

// lineMissingFrom returns the first line of s that the other scan lacks, or the word "nothing".
func (s nodeScan) lineMissingFrom(other nodeScan) string {
	for _, line := range s.keyLines {
		if !slices.Contains(other.keyLines, line) {
			return line
		}
	}
	return "nothing"
}
