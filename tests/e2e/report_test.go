package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// report is what /v1/cluster answers.
type report struct {
	Summary struct{ Text string }
	Leader  string
	Nodes   []reportedNode
	Events  []struct{ Text string }
}

type reportedNode struct {
	Name    string
	Answers bool
	Lane    []struct{ State string }
}

func (s *server) report() (r report) {
	begin := time.Now()
	body := s.expect(200, "GET", "/v1/cluster", "")
	assert.Less(s.t, time.Since(begin), time.Second)
	require.NoError(s.t, json.Unmarshal([]byte(body), &r))
	return r
}

// states are what a node did in the last ten minutes, one after the other.
func (r report) states(of *server) (states []string) {
	for _, n := range r.Nodes {
		for _, span := range n.Lane {
			if n.Name == of.name && (len(states) == 0 || states[len(states)-1] != span.State) {
				states = append(states, span.State)
			}
		}
	}
	return states
}

// event returns the newest one that begins with a text.
func (r report) event(begin string) string {
	for _, e := range r.Events {
		if strings.HasPrefix(e.Text, begin) {
			return e.Text
		}
	}
	return ""
}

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
