package e2e

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// restore replaces the cluster with the backup all.jsonl, using the commands and flags of the manual's steps.
// It calls whileEmpty when the new cluster has formed, before the import.
func restore(t *testing.T, servers []*server, whileEmpty func()) {
	section := manualSection(t, "backup.md", "Restore into a new cluster")
	step := func(number string) []string {
		return find(t, "(?m)^"+number+`\. .*?`+"`(.*?)`", section)
	}
	for _, s := range servers {
		s.loseData()
	}
	runCommand(t, servers, strings.Join(step("2"), " "))
	for _, s := range servers {
		usual := s.args
		s.args = slices.Concat(usual, step("3"))
		s.start()
		s.args = usual
	}
	members := strings.Join(step("4"), " ")
	awaitListedVoters(t, len(servers), func() *exec.Cmd { return servers[0].script(members) })
	whileEmpty()
	runCommand(t, servers, strings.Join(step("5"), " "))
	for _, s := range servers {
		s.stop()
	}
	startAll(servers)
}

func TestRestoreNeverShowsRunningClientsAnEmptyStore(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	app := startApplication(t, servers)
	runCommand(t, servers, "dbdb export --to all.jsonl")
	restore(t, servers, app.awaitDenial)
	app.awaitRecovery()
}
