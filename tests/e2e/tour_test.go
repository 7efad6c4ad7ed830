package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the hands-on section of the tour.

func TestToursCommandsInstallASnapshot(t *testing.T) {
	section := excerpt(t, "../../raft/TOUR.md", "# Try it: install a snapshot\n", "\n#")
	blocks := shellBlock.FindAllStringSubmatch(section, -1)
	require.Len(t, blocks, 4)
	start, write, restart, inspect := blocks[0][1], blocks[1][1], blocks[2][1], blocks[3][1]
	setting := find(t, `^(\w+=\w+) make run\n$`, start)[0]
	variable, size, _ := strings.Cut(setting, "=")
	require.Equal(t, "make run\n", restart)
	u := newUser(t)
	typeIn := func(lines string) string {
		return mustRun(t, u.command("bash", "-e", "-c", strings.ReplaceAll(lines, "./bin/dbdb", binary)))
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

func TestShortLogOfMakeRunKeepsASnapshotsIndex(t *testing.T) {
	const line = `time=2026-01-02T03:04:05.678Z level=INFO msg="snapshot written" node=node1 index=29 term=2 took=3ms`
	cmd := runScript(t, `"$@"; read`) // This shell keeps the terminal open.
	require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, "node"), []byte("#!/bin/sh\necho '"+line+"' >&2\n"), 0o700))
	_, screen := startOnTerminal(t, cmd)

	const want = "03:04:05.678 node1  snapshot written, up to entry 29\r\n"
	testkit.Eventually(t, "the log shows "+want, func() bool { return strings.Contains(screen.String(), want) })
}
