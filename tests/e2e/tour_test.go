package e2e

import (
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the hands-on section of the tour.

func TestToursCommandsInstallASnapshot(t *testing.T) {
	needsFastMachine(t)
	const page = "../../raft/TOUR.md"
	blocks := scripts(t, page, "Try it: install a snapshot")
	require.Len(t, blocks, 4, page)
	start, write, restart, inspect := blocks[0], blocks[1], blocks[2], blocks[3]
	setting := find(t, `^(\w+=\w+) make run\n$`, start)[0]
	variable, size, _ := strings.Cut(setting, "=")
	require.Equal(t, "make run\n", restart, page)
	u := newUser(t)
	typeIn := func(lines string) string {
		return testkit.Run(t, u.command("bash", "-e", "-c", strings.ReplaceAll(lines, "./bin/dbdb", binary)))
	}

	// The README has made the data directories with the default threshold.
	u.startCluster(u.port)
	testkit.Eventually(t, "three voters", func() bool {
		status, _ := u.command(binary, "status").Output() // It may fail while the cluster forms.
		return strings.Contains(string(status), "One node may fail")
	})
	u.makeStop()

	t.Setenv(variable, size)
	log := u.startCluster(u.port)
	assert.Regexp(t, `(?s)data/node3: .*snapshot +none`, typeIn(write))
	u.makeStop()
	assert.Contains(t, log.String(), "snapshot written")

	t.Setenv(variable, "")
	log = u.startCluster(u.port)
	hasSnapshot := regexp.MustCompile(`snapshot +index \d+`)
	testkit.Eventually(t, "node3's disk has a snapshot", func() bool { return hasSnapshot.MatchString(typeIn(inspect)) })
	u.makeStop()
	assert.Contains(t, log.String(), "node3 needs a snapshot")
	assert.Contains(t, log.String(), `"snapshot received" node=node3`)
}
