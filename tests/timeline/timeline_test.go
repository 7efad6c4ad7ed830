package timeline

import (
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/raft"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/require"
)

// This file has the scenarios. In each of them, node1 leads and the client talks to node2.

const legend = `Time is in milliseconds. A message takes 1.0 to 1.4 ms, and an fsync 2 ms. 7@2 is entry 7, of term 2.
` + Legend

type scenario struct {
	name          string
	run           func(*testing.T, *stage)
	snapshotAfter int // node1's --snapshot-after, or 0 for the default
}

var scenarios = []scenario{
	{name: "write", run: writeAtFollower},
	{name: "read", run: readAtFollower},
	{name: "crash", run: leaderCrashesDuringWrite},
	{name: "snapshot", run: followerReturnsAfterCompaction, snapshotAfter: smallLog},
}

// TestTimeline prints the timeline of each scenario. The clock stands still at a breakpoint, so a
// debugger may pause it for any length of time.
func TestTimeline(t *testing.T) {
	var out io.Writer = os.Stdout
	if !strings.Contains(flag.Lookup("test.run").Value.String(), "Timeline") {
		out = io.Discard // The timelines would bury the failure of another test.
	}
	for _, scenario := range scenarios {
		t.Run(scenario.name, func(t *testing.T) {
			fmt.Fprint(out, legend, "\n")
			record(t, scenario, out)
		})
	}
}

func writeAtFollower(t *testing.T, s *stage) {
	resp := s.send(simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: "23"})
	s.finishAfter(10 * time.Millisecond)

	proposals := s.transitions(raft.RulePropose)
	require.Len(t, proposals, 1, "there is no retry")
	require.Equal(t, fmt.Sprint(proposals[0].Index), resp.Header.Get("Dbdb-Index"))
	require.Empty(t, s.transitions(raft.RulePreVote), "there is no election")
}

func readAtFollower(t *testing.T, s *stage) {
	resp := s.send(simcluster.Request{Method: "GET", Path: "/v1/kv/x"})
	s.finishAfter(10 * time.Millisecond)

	require.Equal(t, firstValue, resp.Body)
	require.Empty(t, s.transitions(raft.RulePropose), "a read needs no entry")
}

// crashAt is when the leader loses power. At 3.5 ms, both followers have the entry, but the leader
// has not heard so. The write must take effect exactly once, whatever moment you choose.
const crashAt = 3500 * time.Microsecond

func leaderCrashesDuringWrite(t *testing.T, s *stage) {
	time.AfterFunc(crashAt, func() {
		s.add(Event{Node: 1, Kind: Crash, Text: "LOSES POWER"})
		s.PowerOff(1)
	})
	// The write requires that its key does not exist, so a second execution would fail with 412.
	resp := s.send(simcluster.Request{Method: "POST", Path: "/apply", Body: `{"op":"set","key":"y","value":"23","if":0}`})
	s.finishAfter(400 * time.Millisecond) // long enough for an election, even if the write needs none

	require.Len(t, s.transitions(raft.RuleWonElection), 1)
	stored := s.send(simcluster.Request{Method: "GET", Path: "/v1/kv/y"})
	require.Equal(t, "23", stored.Body)
	// A key's ETag is the index of the entry that set it.
	require.Equal(t, `"`+resp.Header.Get("Dbdb-Index")+`"`, stored.Header.Get("ETag"))
}

// smallLog is the lowest value of --snapshot-after.
const smallLog = 4 << 10

func followerReturnsAfterCompaction(t *testing.T, s *stage) {
	s.add(Event{Node: 3, Kind: Crash, Text: "LOSES POWER"})
	s.PowerOff(3)
	time.Sleep(2 * time.Millisecond)

	// This one value makes a snapshot due, and is too large to stay in the log afterwards.
	value := strings.Repeat("x", smallLog)
	s.send(simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: value})
	time.Sleep(100 * time.Millisecond)

	s.add(Event{Node: 3, Kind: Restart, Text: "RESTARTS"})
	s.Restart(3)
	s.finishAfter(500 * time.Millisecond)

	require.Len(t, s.transitions(raft.RuleSnapshotInstalled), 1)
	stored, err := s.Send(simcluster.Address(3), simcluster.Request{Method: "GET", Path: "/v1/kv/x"})
	require.NoError(t, err)
	require.Equal(t, value, stored.Body)
}

// stage is a cluster whose events are being recorded.
type stage struct {
	*simcluster.Cluster
	recorder
	t *testing.T
}

// firstValue is the value of the key x when a scenario begins.
const firstValue = "1"

// record runs a scenario on a new cluster, and prints its timeline, even if the scenario fails.
func record(t *testing.T, scenario scenario, out io.Writer) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{t: t}
		s.Cluster = simcluster.New(t, 3, simcluster.ExactDelays, s.observe, scenario.configure)

		// A node's first write also opens its session and a connection, which would only distract.
		s.send(simcluster.Request{Method: "POST", Path: "/apply", Body: `{"op":"set","key":"x","value":"` + firstValue + `"}`})
		time.Sleep(quietAfter)

		defer func() { fmt.Fprint(out, draw(s.recorded())) }()
		s.start()
		scenario.run(t, s)
	})
}

// quietAfter is how long after the first write the recording begins. By then the disks are idle, all
// nodes are connected to each other, and the next heartbeat is too far away to cross the request.
const quietAfter = 1220 * time.Millisecond

// configure lowers the threshold only on the leader, because the followers' own snapshots would distract.
func (s scenario) configure(number int, config *dbdbtest.ServeConfig) {
	if number == 1 {
		config.SnapshotBytes = s.snapshotAfter
	}
}

// observe connects a node to the recorder, and fixes its election timeout so that node3 wins.
func (s *stage) observe(number int, config *dbdbtest.ServeConfig) {
	observer := Observer{Node: number, Record: s.add}
	config.Logger = slog.New(observer)
	config.Tracer = observer.Trace
	config.Rand = fixedPercent(90)
	if number == 3 {
		config.Rand = fixedPercent(25)
	}
}

// fixedPercent is a raft.Rand that always returns this percentage of the range.
type fixedPercent int64

func (p fixedPercent) IntN(n int) int { return int(int64(n) * int64(p) / 100) }

// send sends a request to node2, which must succeed.
func (s *stage) send(r simcluster.Request) simcluster.Response {
	resp, err := s.Send(simcluster.Address(2), r)
	require.NoError(s.t, err)
	return resp
}

// finishAfter ends the recording a while after the response, when the other nodes have caught up.
func (s *stage) finishAfter(d time.Duration) {
	time.Sleep(d)
	s.stop()
}

// transitions returns the recorded transitions that follow one rule.
func (s *stage) transitions(rule raft.Rule) (found []raft.Event) {
	for _, e := range s.recorded() {
		if e.Rule.Rule == rule {
			found = append(found, e.Rule)
		}
	}
	return found
}
