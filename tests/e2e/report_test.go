package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// An operator comes when the leader has been dead for a while, and asks any other node. Later the
// old leader is back, and has forgotten everything itself.
func TestEveryNodeReportsWhoLedAndWhoLeads(t *testing.T) {
	servers := startCluster(t, 3)
	old := leaderOf(t, servers)
	testkit.Eventually(t, "its leadership is remembered", func() bool { return slices.Contains(servers[2].report().states(old), "leader") })
	old.kill()
	next := leaderOf(t, without(servers, old))
	other := without(servers, old, next)[0]
	testkit.Eventually(t, "the report names the node that is down", func() bool {
		r := other.report()
		return r.Leader == next.name && r.Summary.Text == fmt.Sprintf("The cluster serves. No other node may fail until %s is back.", old.name) &&
			slices.Contains(r.states(old), "down")
	})
	takeover := other.report().event(next.name + " leads")
	assert.Regexp(t, ` leads term \d+, \d+\.\d\d s after last contact with `+old.name, takeover)

	old.start()
	testkit.Eventually(t, "the old leader learns what happened", func() bool {
		r := old.report()
		states := r.states(old)
		led, down := slices.Index(states, "leader"), slices.Index(states, "down")
		return r.Summary.Text == "The cluster serves. One node may fail." && r.event(takeover) != "" && led >= 0 && led < down && down < len(states)-1
	})
}

func TestPausedNodeDelaysNoReport(t *testing.T) {
	servers := startCluster(t, 3)
	servers[2].pause()
	begin := time.Now()
	testkit.Eventually(t, "the report says that it does not answer", func() bool {
		return slices.ContainsFunc(servers[0].report().Nodes, func(n reportedNode) bool { return n.Name == servers[2].name && !n.Answers })
	})
	assert.Less(t, time.Since(begin), 5*time.Second)
	servers[2].resume()
}
