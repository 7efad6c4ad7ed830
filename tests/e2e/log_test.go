package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLogExampleOfTheManual(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	clusterID := regexp.MustCompile(`[0-9a-f]{32}`)
	for _, c := range shellExamples(t, "../../cmd/dbdb/README.md", "Read a node's log") {
		cmd := s.script(c.line)
		want := clusterID.ReplaceAllString(c.want, "ID")
		output := clusterID.ReplaceAllString(screenOf(t, cmd), "ID")
		assert.Equal(t, want, output, "%s: %s", c.place, c.line)
		requireExitCode(t, c, cmd)
	}
}

func TestLogExamplesInTheHelp(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	examples := regexp.MustCompile(`(?m)^  dbdb .*$`).FindAllString(shell(t, binary, "help", "log"), -1)
	require.NotEmpty(t, examples)
	for _, line := range examples {
		assert.Contains(t, testkit.Run(t, s.script(line)), "no-op", line)
	}
}

func TestLogReadsEveryFormatAndChangesNothing(t *testing.T) {
	t.Parallel()
	archives, err := filepath.Glob("testdata/format*.tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, archives)
	for _, archive := range archives {
		data := t.TempDir()
		shell(t, "tar", "xzf", archive, "-C", data)
		// A tar file holds the contents and the modification times.
		digest := func() string { return shell(t, "bash", "-c", `tar cf - -C "$0" node1 | cksum`, data) }
		before := digest()
		text := shell(t, binary, "log", filepath.Join(data, "node1"))
		assert.Regexp(t, `snapshot +index \d+, term 2, config node1`, text, archive)
		write := "set big="
		if archive == "testdata/"+archiveOf1_15+".tar.gz" {
			write = "set document-after="
		}
		assert.Contains(t, text, write, archive)
		assert.NotContains(t, text, "unreadable", archive)
		assert.Equal(t, before, digest(), archive)
	}
}

func TestLogEndsQuietlyInAClosedPipe(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	// The value is larger than a pipe's buffer, so dbdb is still writing when head exits.
	const script = `head -c 500000 /dev/zero | tr '\0' v | dbdb set big
		dbdb log data/node1 -o json | head -n 1 >/dev/null
		echo "${PIPESTATUS[0]}"`
	assert.Equal(t, "141", strings.TrimSpace(testkit.Run(t, s.script(script))))
}
