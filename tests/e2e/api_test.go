package e2e

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file has the requests that many tests send to a server, and decodes their responses.

func (s *server) set(key, value string) {
	s.t.Helper()
	s.expect(200, "POST", "/apply", fmt.Sprintf(`{"op":"set","key":%q,"value":%q}`, key, value))
}

func (s *server) get(key string) string {
	s.t.Helper()
	answer := s.expect(200, "GET", "/get?key="+key, "")
	return strings.TrimSuffix(strings.TrimPrefix(answer, `{"data":"`), "\"}\n")
}

// ready waits until the server is ready.
func (s *server) ready() {
	s.t.Helper()
	testkit.Eventually(s.t, s.name+" is ready", func() bool {
		code, _ := s.call("GET", "/readyz", "")
		return code == 200
	})
}

// status is what /v1/status answers.
type status struct {
	State  string
	Leader string
	Term   uint64

	ClusterVersion uint64

	AppliedIndex, LastIndex, SnapshotIndex, RemovedAt uint64

	CatchingUp struct{ Detail string }
	Members    []member
}

type member struct {
	Name, Role string
	MatchIndex uint64 // only the leader knows it
}

// status asks the server; one that is down has none.
func (s *server) status() (st status) {
	if code, body := s.call("GET", "/v1/status", ""); code == 200 {
		assert.NoError(s.t, json.Unmarshal([]byte(body), &st), body)
	}
	return st
}

type storage struct {
	Size, Quota int64
	Warning     bool
}

func (s *server) storage() storage {
	var reply struct{ Storage storage }
	if code, body := s.call("GET", "/v1/status", ""); code == 200 {
		require.NoError(s.t, json.Unmarshal([]byte(body), &reply))
	}
	return reply.Storage
}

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

// contents lists the keys with the beginning of the SHA-256 of their values, their indexes and TTLs.
func contents(t *testing.T, s *server) string {
	answer := s.expect(200, "GET", "/v1/kv", "")
	var all [][]any
	for line := range strings.Lines(answer) {
		var r struct {
			Key, Value, Base64 string
			Index, TTL         int
		}
		require.NoError(t, json.Unmarshal([]byte(line), &r))
		value, err := base64.StdEncoding.DecodeString(r.Base64)
		require.NoError(t, err)
		if r.Key != "" {
			all = append(all, []any{r.Key, fmt.Sprintf("%x", sha256.Sum256(append(value, r.Value...)))[:16], r.Index})
		}
		if r.TTL > 0 {
			all[len(all)-1] = append(all[len(all)-1], r.TTL)
		}
	}
	list, err := json.Marshal(all)
	require.NoError(t, err)
	return string(list)
}

// unknownValue is what a test expects of a key that may or may not exist.
const unknownValue = "?"

// requireContents checks that a node has every acknowledged write, and no rejected one.
func requireContents(t *testing.T, s *server, want map[string]string) {
	entries, err := connectTo(t, s).List(t.Context(), "")
	require.NoError(t, err)
	found := map[string]string{}
	for _, e := range entries {
		_, wanted := want[e.Key]
		require.True(t, wanted, "%s has the rejected or deleted key %s", s.name, e.Key)
		found[e.Key] = e.Value
	}
	for key, value := range want {
		got, exists := found[key]
		require.True(t, value == unknownValue || exists && got == value, "%s has %s = %.8q (%t), not %.8q", s.name, key, got, exists, value)
	}
}
