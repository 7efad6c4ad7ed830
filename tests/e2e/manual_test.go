package e2e

import (
	"path/filepath"
	"testing"

	"dbdb/tests/testkit"
)

// This file follows the examples of the README and the manual that use the cluster of make run.

const recipesPage = "../../cmd/dbdb/docs/recipes.md"

func TestKeyOfTheREADMESurvivesItsLeader(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	_, node2, node3 := r.startCluster()
	steps := examplesAround(t, readme, "kill -9").replace("./bin/dbdb", "dbdb")

	r.follow(steps.upTo(t, "dbdb get")...)

	// Either survivor may have won the election, so the page may show either.
	winner := "Leader: " + leaderOf(t, []*server{node2, node3}).name
	r.follow(steps.after(t, "dbdb get").replace("Leader: node2", winner, "Leader: node3", winner)...)
}

// The page shows node1 as the leader, so this test needs a stable leader, and runs alone.
func TestStatusOfTheManual(t *testing.T) {
	r := newReader(t)
	r.startCluster()
	r.run("dbdb transfer node1")

	r.follow(shellExamples(t, "../../cmd/dbdb/docs/monitoring.md", "Status")...)
}

func TestLockOfTheManual(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.startNode(usualNode1).ready()

	r.follow(shellExamples(t, recipesPage, "Locks")...)
}

func TestFencingTokenRejectsAHolderThatHasPaused(t *testing.T) {
	t.Parallel()
	testkit.NeedsProgram(t, "curl")
	testkit.NeedsProgram(t, "jq")
	r := newReader(t)
	r.startNode(usualNode1).ready()
	job := scripts(t, recipesPage, "Fencing tokens")[0]
	testkit.WriteFile(t, filepath.Join(r.dir, "report.sh"), r.withFreePorts(job))

	r.follow(shellExamples(t, recipesPage, "Fencing tokens").replace("--ttl 10s", "--ttl 4s")...)
}
