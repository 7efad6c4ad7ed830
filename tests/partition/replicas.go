package partition

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

// compareReplicas scans every node after the faults. The other workloads miss a diverged node unless they happen to
// read the affected key there.
func compareReplicas(r *run) {
	c := r.newHTTPClient(replicas, "inspector", 0, nodeTimeout)
	c.send(http.MethodPut, keyPath(lastingKey)+"?ttl=86400", "so that every snapshot has a TTL")
	for r.ctx.Err() == nil && !r.api.isComplete.Load() {
		r.sleep(100 * time.Millisecond)
	}
	for node := 1; node < r.size; node++ {
		r.await("two nodes are scanned at the same index", func() bool { return compareWithFirst(c, node) })
	}
}

// compareWithFirst compares a node's keys with the first node's. It returns false unless both scans
// succeed at the same index.
func compareWithFirst(c *httpClient, node int) bool {
	scan := func(node int) (resp response, lines []string, marker string) {
		c.node = node
		resp = c.send(http.MethodGet, "/v1/kv", "")
		lines = strings.Split(strings.TrimSpace(resp.body), "\n")
		return resp, lines[:len(lines)-1], lines[len(lines)-1]
	}
	first, firstLines, firstMarker := scan(0)
	second, secondLines, secondMarker := scan(node)
	if first.Outcome != succeeded || firstMarker != secondMarker {
		return false
	}
	c.checked(replicas, len(firstLines))
	if !slices.Equal(firstLines, secondLines) {
		c.violate(replicas, "two nodes have different states at the same index",
			first.as("only here: %.120s", missingFrom(secondLines, firstLines)), second.as("only here: %.120s", missingFrom(firstLines, secondLines)))
	}
	return true
}

// missingFrom returns the first element of lines that is not in others.
func missingFrom(others, lines []string) string {
	for _, l := range lines {
		if !slices.Contains(others, l) {
			return l
		}
	}
	return "nothing"
}
