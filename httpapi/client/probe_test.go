package client

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each case lists what a probe found at the configured addresses, and the cluster that the client must use afterward. A
// recovered cluster shares a member ID with the client's own cluster, while a stranger shares none.
//
// The client moves to another cluster only if that cluster is ready and newer, and one of these conditions holds:
//   - No address leads to the client's own cluster anymore.
//   - Most addresses lead only to the other cluster.
//   - The other cluster was recovered from the client's own, which is no longer ready.
func TestProbeChoosesTheCluster(t *testing.T) {
	const jumped = 1_800_000_000_000_000 // This is the other cluster's index, unless a case gives it another.
	at := func(index uint64, r probeResult) probeResult {
		r.position = fmt.Sprint(r.cluster, "-", index)
		return r
	}
	ownMembers := []string{"node1.a", "node2.b", "node3.c"}
	own := func(node string) probeResult {
		return at(10, probeResult{node: node, cluster: "own", isReady: true, members: ownMembers})
	}
	stranger := func(node string) probeResult {
		return at(jumped, probeResult{node: node, cluster: "other", isReady: true, members: []string{"node1.x"}})
	}
	recovered := func(node string) probeResult {
		return at(jumped, probeResult{node: node, cluster: "other", isReady: true, members: ownMembers[:1]})
	}
	down := func(node string) probeResult { return probeResult{node: node} }
	notReady := func(r probeResult) probeResult {
		r.isReady = false
		r.position = ""
		return r
	}

	for name, tc := range map[string]struct {
		endpoints int
		seen      uint64
		results   []probeResult
		want      string
	}{
		"a restore": {
			endpoints: 3, results: []probeResult{stranger("a"), down("b"), down("c")},
			want: "other",
		},
		"a second restore": {
			endpoints: 1, seen: jumped - 1, results: []probeResult{stranger("a")},
			want: "other",
		},
		"an empty cluster that has counted beyond the client's index": {
			endpoints: 1, seen: 10, results: []probeResult{at(1000, stranger("a"))},
			want: "own",
		},
		"an old majority whose index has jumped too": {
			endpoints: 3, seen: jumped + 1, results: []probeResult{stranger("a"), stranger("b"), down("c")},
			want: "own",
		},
		"a restore without a quorum yet": {
			endpoints: 3, results: []probeResult{notReady(stranger("a")), down("b"), down("c")},
			want: "own",
		},
		"a stranger during an outage": {
			endpoints: 3, results: []probeResult{stranger("a"), notReady(own("b")), down("c")},
			want: "own",
		},
		"a stranger behind the same name": {
			endpoints: 1, results: []probeResult{stranger("a"), notReady(own("a"))},
			want: "own",
		},
		"a majority in another cluster": {
			endpoints: 3, results: []probeResult{stranger("a"), stranger("b"), own("c")},
			want: "other",
		},
		"a recovery with a former member": {
			endpoints: 3, results: []probeResult{recovered("a"), notReady(own("b")), down("c")},
			want: "other",
		},
		"a recovery with a former member behind the same name": {
			endpoints: 1, results: []probeResult{notReady(own("a")), recovered("a")},
			want: "other",
		},
		"a recovery of a cluster that still serves": {
			endpoints: 3, results: []probeResult{recovered("a"), own("b"), own("c")},
			want: "own",
		},
	} {
		chosen, _ := chooseCluster("own", tc.seen, tc.results, tc.endpoints)

		assert.Equal(t, tc.want, cmp.Or(chosen.cluster, "own"), name)
	}
}
