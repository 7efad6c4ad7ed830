package client

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
)

// This file keeps the client from returning to a cluster that a recovery has replaced.
//
// A majority that was given up as lost may start again with its data, and serve beside the recovered cluster. It then
// has most endpoints, but its values and fencing tokens are older. Two facts identify such a cluster. It shares a
// member ID with the recovered cluster, because a survivor keeps its ID. And its log index is lower, because a
// recovery moves the index far ahead. A restored cluster has only new IDs, so it looks like an unrelated cluster.

// lineage groups the clusters that have shared a member, directly or through other clusters. It forgets nothing,
// because either cluster may remove the survivor later.
type lineage struct {
	mu sync.Mutex
	// parents is a union-find forest of cluster IDs and member IDs. A root has no entry.
	parents map[string]string
}

// record puts a cluster and its members into one group.
func (l *lineage) record(view membership) {
	if view.Cluster == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.parents == nil {
		l.parents = map[string]string{}
	}
	group := l.root(view.Cluster)
	for _, m := range view.Members {
		other := l.root(m.ID)
		if other != "" && other != group {
			l.parents[other] = group
		}
	}
}

func (l *lineage) areRelated(cluster, other string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.root(cluster) == l.root(other)
}

// root returns the ID that stands for the whole group. The caller holds mu.
func (l *lineage) root(id string) string {
	for l.parents[id] != "" {
		id = l.parents[id]
	}
	return id
}

// wouldUndoRecovery reports whether the client's own cluster is ready, and has replaced the other cluster in a
// recovery. results are those of the configured endpoints.
func (c *Client) wouldUndoRecovery(own, other string, results []probeResult) bool {
	if !c.lineage.areRelated(own, other) {
		return false
	}
	// The recovered cluster may have grown onto new hosts, and may be ready only there.
	results = slices.Concat(results, c.probeDiscovered())
	return readyIndex(own, results) > readyIndex(other, results)
}

// readyIndex returns the highest commit index among the ready nodes of a cluster, or 0 if no node is ready.
func readyIndex(cluster string, results []probeResult) (index uint64) {
	for _, r := range results {
		if r.cluster == cluster && r.isReady {
			index = max(index, r.commitIndex)
		}
	}
	return index
}

// probeDiscovered asks the discovered addresses for their status. Only nodes of the client's cluster get the request.
func (c *Client) probeDiscovered() []probeResult {
	ctx, cancel := context.WithTimeout(c.lifetime, probeTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(c.endpoints.all(), c.endpoints.isConfigured)
	results := make([]probeResult, len(nodes))
	var probes sync.WaitGroup
	for k, node := range nodes {
		probes.Go(func() {
			resp, _ := c.sendOnce(ctx, node, Request{Path: statusPath}, false) // A failure yields an empty status.
			st := parseStatus(resp)
			results[k] = probeResult{node: node, cluster: st.Cluster, isReady: st.Ready, commitIndex: st.CommitIndex}
		})
	}
	probes.Wait()
	return results
}

const statusPath = "/v1/status"

// nodeStatus is what a response to GET /v1/status says. It is empty if the response is not from a member.
type nodeStatus struct {
	Cluster     string
	Ready       bool
	CommitIndex uint64
}

func parseStatus(r Response) (st nodeStatus) {
	if r.Status == http.StatusOK {
		_ = json.Unmarshal(r.Body, &st) // another program's response has no cluster
	}
	st.Cluster = st.Cluster[:min(len(st.Cluster), clusterIDLength)]
	return st
}
