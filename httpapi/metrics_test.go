package httpapi

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMetrics(t *testing.T) {
	s, f := leaderServer(t)
	f.State.Peers = []raft.PeerStatus{{ID: node2.ID, MatchIndex: 10, Snapshot: raft.Transferred{Offset: 1, Size: 4}}}
	assert.Equal(t, 200, send(s, "POST", "/apply", setX).Code)
	out := send(s, "GET", "/metrics", "").Body.String()
	for _, line := range []string{
		"dbdb_is_leader 1", "dbdb_ready 1", "dbdb_term 5", `dbdb_peer_lag_entries{to="node2"} 6`, `dbdb_snapshot_percent{to="node2"} 25`,
		"dbdb_write_seconds_count 1", "dbdb_keys 1", "dbdb_bytes 3",
		"# HELP dbdb_keys Number of keys.", "# TYPE dbdb_keys gauge", "# TYPE dbdb_write_seconds histogram",
	} {
		assert.Contains(t, out, line+"\n")
	}
	if runtime.GOOS == "linux" {
		assert.Regexp(t, `(?m)^process_resident_memory_bytes \d{7,}$`, out)
	}
	assert.NotContains(t, out, "\ngo_")
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip(err)
	}
	check := exec.Command(promtool, "check", "metrics")
	check.Stdin = strings.NewReader(out)
	problems, err := check.CombinedOutput()
	assert.NoError(t, err)
	assert.Empty(t, string(problems))
}

func TestLeaderReportsWhetherItReachesEachPeer(t *testing.T) {
	s, f := leaderServer(t)
	f.State.Peers = []raft.PeerStatus{{ID: node2.ID}}
	f.Reached = map[raft.NodeID]bool{node2.ID: true}
	assert.Contains(t, send(s, "GET", "/metrics", "").Body.String(), `dbdb_peer_reachable{to="node2"} 1`)
	f.Reached = nil
	assert.Contains(t, send(s, "GET", "/metrics", "").Body.String(), `dbdb_peer_reachable{to="node2"} 0`)
}

// testAlerts runs the alert rules of the manual through a list of promtool's test cases.
func testAlerts(t *testing.T, cases string) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip(err)
	}
	readme, err := os.ReadFile("../cmd/dbdb/docs/monitoring.md")
	require.NoError(t, err)
	rules := regexp.MustCompile("(?s)```yaml\n(groups:.*?)```").FindSubmatch(readme)
	require.NotNil(t, rules)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("rules.yml", rules[1], 0o600))
	require.NoError(t, os.WriteFile("test.yml", []byte("rule_files: [rules.yml]\ntests:"+cases), 0o600))
	out, err := exec.Command(promtool, "test", "rules", "test.yml").CombinedOutput()
	assert.NoError(t, err, "%s", out)
}

// At first all nodes run. Then node3 is down, then node2 too, and then all of them.
// In the second case, node1 restarts briefly, node3 dies, and later node2 runs but is not ready.
func TestSampleAlertsFire(t *testing.T) {
	testAlerts(t, `
  - interval: 1m
    input_series:
      - {series: 'dbdb_has_leader{instance="node1"}', values: '1 1 1 0 0 stale'}
      - {series: 'dbdb_has_leader{instance="node2"}', values: '1 1 1 stale'}
      - {series: 'dbdb_has_leader{instance="node3"}', values: '1 stale'}
    alert_rule_test:
      - {alertname: DbdbDoesNotServe, eval_time: 0m}
      - {alertname: DbdbDoesNotServe, eval_time: 2m}
      - {alertname: DbdbDoesNotServe, eval_time: 4m, exp_alerts: [{}]}
      - {alertname: DbdbDoesNotServe, eval_time: 6m, exp_alerts: [{}]}
  - interval: 1m
    input_series:
      - {series: 'up{job="dbdb", instance="node1"}', values: '1 0 1 1 1 1 1 1 1 1'}
      - {series: 'up{job="dbdb", instance="node3"}', values: '1 1 1 0 0 0 1 1 1 1'}
      - {series: 'up{job="other", instance="web"}', values: '0 0 0 0 0 0 0 0 0 0'}
      - {series: 'dbdb_ready{job="dbdb", instance="node2"}', values: '1 1 1 1 1 1 1 0 0 0'}
    alert_rule_test:
      - {alertname: DbdbNodeDown, eval_time: 1m}
      - {alertname: DbdbNodeDown, eval_time: 5m, exp_alerts: [{exp_labels: {job: dbdb, instance: node3}}]}
      - {alertname: DbdbNodeDown, eval_time: 6m}
      - {alertname: DbdbNodeDown, eval_time: 9m, exp_alerts: [{exp_labels: {job: dbdb, instance: node2}}]}
`)
}

func TestAlertNamesAHaltedNodeAtOnce(t *testing.T) {
	testAlerts(t, `
  - interval: 1m
    input_series:
      - {series: 'dbdb_halted{instance="node1"}', values: '0 1'}
      - {series: 'dbdb_halted{instance="node2"}', values: '0 0'}
    alert_rule_test:
      - {alertname: DbdbHalted, eval_time: 0m}
      - {alertname: DbdbHalted, eval_time: 1m, exp_alerts: [{exp_labels: {instance: node1}}]}
`)
}

// Prometheus no longer scrapes node3. In minute 6, no node leads. Then node2 leads, and for a minute node1
// believes that it leads too. In minute 10, node3 returns.
func TestAlertForADroppedMemberOutlastsAnElection(t *testing.T) {
	testAlerts(t, `
  - interval: 1m
    input_series:
      - {series: 'dbdb_peer_reachable{job="dbdb", instance="node1", to="node3"}', values: '1 0 0 0 0 0 stale 0 stale'}
      - {series: 'dbdb_peer_reachable{job="dbdb", instance="node2", to="node3"}', values: '_ _ _ _ _ _ _ 0 0 0 1'}
    alert_rule_test:
      - {alertname: DbdbNodeDown, eval_time: 2m}
      - {alertname: DbdbNodeDown, eval_time: 5m, exp_alerts: &down [{exp_labels: {job: dbdb, to: node3}}]}
      - {alertname: DbdbNodeDown, eval_time: 6m, exp_alerts: *down}
      - {alertname: DbdbNodeDown, eval_time: 7m, exp_alerts: *down}
      - {alertname: DbdbNodeDown, eval_time: 9m, exp_alerts: *down}
      - {alertname: DbdbNodeDown, eval_time: 10m}
`)
}

// A leader does not report on itself, so the last report on node2 stays 0.
func TestRestartedMemberThatBecomesTheLeaderRaisesNoAlert(t *testing.T) {
	testAlerts(t, `
  - interval: 1m
    input_series:
      - {series: 'dbdb_peer_reachable{job="dbdb", instance="node1", to="node2"}', values: '1 0 stale'}
    alert_rule_test:
      - {alertname: DbdbNodeDown, eval_time: 3m}
      - {alertname: DbdbNodeDown, eval_time: 4m}
      - {alertname: DbdbNodeDown, eval_time: 5m}
`)
}

// Each node is unready while it drains, is then down, and is unready again while it catches up. The series of
// node3 keeps DbdbDoesNotServe quiet.
func TestRollingRestartRaisesNoAlert(t *testing.T) {
	testAlerts(t, `
  - interval: 30s
    input_series:
      - {series: 'up{job="dbdb", instance="node1"}', values: '1 1 0 1 1 1 1 1'}
      - {series: 'up{job="dbdb", instance="node2"}', values: '1 1 1 1 1 0 1 1'}
      - {series: 'dbdb_ready{job="dbdb", instance="node1"}', values: '1 0 stale 0 1 1 1 1'}
      - {series: 'dbdb_ready{job="dbdb", instance="node2"}', values: '1 1 1 1 0 stale 0 1'}
      - {series: 'dbdb_has_leader{job="dbdb", instance="node3"}', values: '1x7'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[5m])', eval_time: 4m}
`)
}

func TestClusterThatHasNotFormedRaisesAnAlert(t *testing.T) {
	testAlerts(t, `
  - interval: 1m
    input_series:
      - {series: 'dbdb_has_leader{instance="node1"}', values: '1 1 1'}
      - {series: 'dbdb_ready{instance="node1"}', values: '0 0 1'}
    alert_rule_test:
      - {alertname: DbdbDoesNotServe, eval_time: 1m, exp_alerts: [{}]}
      - {alertname: DbdbDoesNotServe, eval_time: 2m}
`)
}

// A follower with a full disk reports a stall of up to 6.5 s between two attempts. From minute 3, the stall is real.
func TestStallAlertIgnoresTheBackoffForAFullDisk(t *testing.T) {
	testAlerts(t, `
  - interval: 1m
    input_series:
      - {series: 'dbdb_commit_stall_seconds{instance="node3"}', values: '6.5 6.5 6.5 8 68'}
    alert_rule_test:
      - {alertname: DbdbCommitsStalled, eval_time: 2m}
      - {alertname: DbdbCommitsStalled, eval_time: 4m, exp_alerts: [{}]}
`)
}
