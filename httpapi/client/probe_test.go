package client

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each case lists what a probe found at the configured addresses, and the cluster that the client must use afterward. A
// recovered cluster shares a member ID with the client's own cluster, while a stranger shares none.
func TestProbeChoosesTheCluster(t *testing.T) {
	own := func(node string, isReady bool) probeResult {
		return probeResult{node, "own", isReady, []string{"node1.a", "node2.b", "node3.c"}}
	}
	stranger := func(node string, isReady bool) probeResult {
		return probeResult{node, "other", isReady, []string{"node1.x"}}
	}
	recovered := func(node string) probeResult { return probeResult{node, "other", true, []string{"node1.a"}} }
	down := func(node string) probeResult { return probeResult{node: node} }
	for name, tc := range map[string]struct {
		endpoints int
		results   []probeResult
		want      string
	}{
		"a restore":                           {3, []probeResult{stranger("a", true), down("b"), down("c")}, "other"},
		"a restore without a quorum yet":      {3, []probeResult{stranger("a", false), down("b"), down("c")}, "own"},
		"a stranger during an outage":         {3, []probeResult{stranger("a", true), own("b", false), down("c")}, "own"},
		"a stranger behind the same name":     {1, []probeResult{stranger("a", true), own("a", false)}, "own"},
		"a majority in another cluster":       {3, []probeResult{stranger("a", true), stranger("b", true), own("c", true)}, "other"},
		"a recovery with a former member":     {3, []probeResult{recovered("a"), own("b", false), down("c")}, "other"},
		"the same behind one name":            {1, []probeResult{own("a", false), recovered("a")}, "other"},
		"a recovery of a cluster that serves": {3, []probeResult{recovered("a"), own("b", true), own("c", true)}, "own"},
	} {
		assert.Equal(t, tc.want, chooseCluster("own", tc.results, tc.endpoints), name)
	}
}
