package cluster

import (
	"runtime/debug"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCommitOfEachKindOfBuild(t *testing.T) {
	const commit, pseudoVersion = "2564bd55988b", "v0.0.0-20261231235959-2564bd55988b"
	git := []debug.BuildSetting{{Key: "vcs.revision", Value: commit + "0123456789"}}
	for name, c := range map[string]struct {
		main     debug.Module
		settings []debug.BuildSetting
		want     string
	}{
		"archive":         {debug.Module{Path: "dbdb", Version: "(devel)"}, nil, ""},
		"tagged checkout": {debug.Module{Path: "dbdb", Version: "v1.0.0"}, git, commit},
		"edited checkout": {debug.Module{Path: "dbdb", Version: pseudoVersion + "+dirty"}, git, commit + ".dirty"},
		"go install":      {debug.Module{Path: "dbdb", Replace: &debug.Module{Version: pseudoVersion}}, nil, commit},
		"another program": {debug.Module{Path: "app", Version: pseudoVersion}, git, ""},
	} {
		assert.Equal(t, c.want, commitOf(&debug.BuildInfo{Main: c.main, Settings: c.settings}), name)
	}
}

// readCommits returns the rows of the table from which CI reads the releases' commits, the newest first.
func readCommits(t *testing.T) string {
	page := testkit.ReadFile(t, "../../cmd/dbdb/docs/releases.md")
	_, commits, found := strings.Cut(page, "| Release | Commit |\n|---|---|\n")
	require.True(t, found, "the page has no table of commits")
	return strings.TrimSpace(commits)
}

func TestLintChangelogHasThisRelease(t *testing.T) {
	testkit.Lint(t, "Update the table of commits in cmd/dbdb/docs/releases.md.")
	assert.Contains(t, readCommits(t), "| "+releaseNumber+" |")
}

// Only the first row cannot know its commit yet.
func TestLintChangelogNamesTheCommitOfEachEarlierRelease(t *testing.T) {
	testkit.Lint(t, "Update the table of commits in cmd/dbdb/docs/releases.md.")
	commits := readCommits(t)
	for _, row := range strings.Split(commits, "\n")[1:] {
		assert.Regexp(t, "^\\| [0-9.]+ \\| `[0-9a-f]+` \\|$", row)
	}
}
