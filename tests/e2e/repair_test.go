package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// damages are what happened, by the beginning of their row in the table "Disaster recovery" of
// cmd/dbdb/docs/backup.md. Each stores "late", the write that may be lost.
var damages = map[string]func(t *testing.T, node1, node2, node3 *server){
	"Nodes stopped or crashed": func(t *testing.T, node1, node2, node3 *server) {
		node1.set("late", "kept")
		for _, s := range []*server{node1, node2, node3} {
			s.kill()
		}
	},
	"The disk of node3 is full": func(t *testing.T, node1, _, node3 *server) {
		node1.set("late", "kept")
		node3.stop()
		node3.via = []string{"bash", "-c", `ulimit -f 100; exec "$@"`, "-"} // files of 100 KiB at most
		node3.start()
		node3.markDown()
		node1.set("large", strings.Repeat("x", 200_000))
		_ = node3.cmd.Wait()
		require.True(t, node3.logged("cannot write the log"))
		node3.via = nil
	},
	"The data of node3 is lost, or corrupt": func(t *testing.T, node1, _, node3 *server) {
		node1.set("late", "kept")
		node3.kill()
		require.NoError(t, os.Truncate(node3.data("identity.json"), 10))
	},
	"The data of node1 is lost": func(_ *testing.T, node1, _, _ *server) {
		node1.set("late", "kept")
		node1.loseData()
	},
	"The data of node1 was lost, and it": func(t *testing.T, node1, node2, node3 *server) {
		node2.kill()
		node3.kill()
		node1.loseData()
		node1.start()
		node1.ready()
		node1.set("late", "in the second cluster")
		node2.start()
		node3.start()
		testkit.Eventually(t, "node1 stops serving", func() bool { return node1.logged("started a second cluster by accident") })
	},
	"node3 started with an old copy": func(t *testing.T, node1, node2, node3 *server) {
		node3.stop()
		require.NoError(t, os.CopyFS(filepath.Join(node3.dir, "old"), os.DirFS(node3.data())))
		node3.start()
		node3.ready()
		node1.set("late", "kept")
		testkit.Eventually(t, "node3 acknowledges the write", func() bool {
			st := leaderOf(t, []*server{node1, node2}).status()
			return slices.ContainsFunc(st.Members, func(m member) bool { return m.Name == "node3" && m.MatchIndex == st.LastIndex })
		})
		node3.loseData()
		require.NoError(t, os.Rename(filepath.Join(node3.dir, "old"), node3.data()))
		node3.start()
		testkit.Eventually(t, "node3 notices", func() bool { return node3.logged("node3 lost entries that it had acknowledged") })
		testkit.Eventually(t, "the leader notices", func() bool {
			return node1.logged("node3 lost entries") || node2.logged("node3 lost entries")
		})
	},
	"The data of a majority is lost": func(_ *testing.T, node1, node2, node3 *server) {
		node1.stop()
		node2.set("late", "kept")
		node2.loseData()
		node3.loseData()
		node1.start()
	},
	"All data is lost": func(t *testing.T, node1, node2, node3 *server) {
		runCommand(t, []*server{node1}, "dbdb export --to all.jsonl")
		node1.set("late", "kept")
		for _, s := range []*server{node1, node2, node3} {
			s.loseData()
		}
	},
	"Keys were changed or deleted by mistake": func(t *testing.T, node1, _, _ *server) {
		runCommand(t, []*server{node1}, "dbdb export --to all.jsonl")
		node1.set("late", "kept")
		runCommand(t, []*server{node1}, "dbdb set early wrong")
	},
	"node3 has a new address": func(_ *testing.T, node1, _, node3 *server) {
		node1.set("late", "kept")
		node3.stop()
		node3.raftPort = freePorts(1)[0] // The old address must be dead.
	},
	"All nodes have new addresses": func(t *testing.T, node1, node2, node3 *server) {
		node1.set("late", "kept")
		ports := freePorts(3)
		for _, s := range []*server{node1, node2, node3} {
			s.kill()
		}
		for k, s := range []*server{node1, node2, node3} {
			old := s.args
			s.args = slices.Replace(slices.Clone(old), 3, 4, strconv.Itoa(ports[k])) // after --raft-port
			s.start()
			s.args = old
		}
		testkit.Eventually(t, "the nodes look for each other", func() bool { return node1.logged("waiting for a quorum: have 1 of 3") })
	},
}

// Each row of the table repairs what it says, and loses no more.
func TestRepair(t *testing.T) {
	t.Parallel()
	table := excerpt(t, "../../cmd/dbdb/docs/backup.md", "\n| Failure | Procedure | Data loss |\n|---|---|---|\n", "\n\n")
	rows := strings.Split(table, "\n")
	require.Len(t, rows, len(damages))
	for _, row := range rows {
		cells := strings.Split(strings.Trim(row, "| "), " | ")
		require.Len(t, cells, 3)
		t.Run(cells[0], func(t *testing.T) {
			t.Parallel()
			servers := startCluster(t, 3)
			servers[0].set("early", "kept")
			damaged := false
			for what, damage := range damages {
				if strings.HasPrefix(cells[0], what) {
					damaged = true
					damage(t, servers[0], servers[1], servers[2])
				}
			}
			require.True(t, damaged, "no failure is defined for this row")
			repair(t, servers, cells[1])
			awaitVoters(servers)
			for _, s := range servers {
				assert.Equal(t, "kept", s.get("early"))
				assert.Equal(t, cells[2] == "nothing", s.get("late") == "kept", "what is lost: %s", cells[2])
			}
		})
	}
}

// steps are what the table asks for: "start node1 and node2", maybe "with `--join …`", "stop
// node3", and commands.
var steps = regexp.MustCompile("[Ss]tart (node\\d(?:, node\\d)*(?: and node\\d)?)(?: with `([^`]+)`)?|[Ss]top (node\\d)|`([^`]+)`")

// repair does what the table says.
func repair(t *testing.T, servers []*server, text string) {
	t.Helper()
	if strings.Contains(text, "(#restore-into-a-new-cluster)") {
		restore(t, servers, func() {})
		return
	}
	if strings.Contains(text, "(#quorum-loss)") {
		recoverSurvivor(t, servers, servers[0]) // This survivor has restarted without a quorum, so it cannot export.
		return
	}
	text = strings.ReplaceAll(text, "NEW_HOST", "127.0.0.1")
	ports := map[string]int{}
	for k, s := range servers {
		ports[strconv.Itoa(8221+k)] = s.httpPort
	}
	for _, step := range steps.FindAllStringSubmatch(withPorts(text, ports), -1) {
		start, flags, stop, command := step[1], step[2], step[3], step[4]
		for _, s := range servers {
			switch {
			case strings.Contains(stop, s.name):
				s.stop()
			case strings.Contains(start, s.name):
				if flags != "" {
					s.flags(strings.Fields(flags)...)
				}
				s.start()
			}
		}
		if command != "" {
			runCommand(t, servers, command)
		}
	}
}

// recoveryStep returns the command or the flags that a step of the manual's recovery has for server s.
func recoveryStep(t *testing.T, number string, s, survivor *server) string {
	section := manualSection(t, "backup.md", "Quorum loss")
	words := find(t, "(?m)^"+number+`\. .*?`+"`(.*?)`", section)
	placeholders := strings.NewReplacer("DIR", s.data(), "RECOVERED", survivor.address(),
		"ADDRESS", s.address(), "NEW_FILE", s.data()+".jsonl")
	return placeholders.Replace(strings.Join(words, " "))
}

// recoverSurvivor recovers a server and lets the others join it, with the commands and flags of the manual's steps.
func recoverSurvivor(t *testing.T, servers []*server, survivor *server) {
	for _, s := range servers {
		if s.isUp() {
			s.stop()
		}
	}
	runCommand(t, servers, recoveryStep(t, "4", survivor, survivor))
	others := without(servers, survivor)
	for _, s := range others {
		require.NoError(t, os.MkdirAll(s.data(), 0o700)) // The disk may have been replaced.
		runCommand(t, servers, recoveryStep(t, "5", s, survivor))
	}
	survivor.start()
	for _, s := range others {
		s.flags(strings.Fields(recoveryStep(t, "7", s, survivor))...)
		s.start()
	}
}

// The founder's command line has --bootstrap, so it would create an empty cluster. Its old data must survive too.
func TestRecoveryOfANodeThatJoinedLeadsToOneCluster(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	servers[2].set("early", "kept")
	require.Equal(t, "kept", servers[2].get("early"))

	runCommand(t, servers, recoveryStep(t, "1", servers[2], servers[2]))
	recoverSurvivor(t, servers, servers[2])

	awaitVoters(servers)
	assert.Contains(t, readFile(t, servers[2].data()+".jsonl"), `"early"`, "the export of step 1")
	assert.Equal(t, "kept", servers[0].get("early"))
	assert.FileExists(t, filepath.Join(servers[0].data()+".old", "identity.json"))
}
