package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLogsGetAHistoryOrAReason(t *testing.T) {
	v := visit(t, serveHere(t)+"#logs")
	v.typeLogs("A: 1 3\nB: 1 3\nC: 1 4")
	v.awaitText("#winners", "A, B and C can win")
	assert.Contains(t, v.Text("#origin"), "These logs can occur.")
	v.Click("#history summary")
	v.awaitText("#terms li:last-child", "Term 5. A wins with the votes of A and B, and appends nothing. It sends B entry 2.")
	v.CheckAccess()

	v.typeLogs("A: 1 2\nB: 1 3\nC: 1 4")
	v.awaitText("#origin", "These logs cannot occur.")
	assert.Contains(t, v.Text("#origin"), "at most 1 of 3 votes")
	assert.True(t, v.sees("#history[hidden]"), "the history was about other logs")
	v.CheckAccess()
}

func TestPastedTableKeepsItsIndexes(t *testing.T) {
	v := visit(t, serveHere(t)+"#logs")
	v.typeLogs("    10 11 12\nS1: 3\nS2: 3  3  4\nS3: 3  3  5")
	v.awaitText("#notes", "Line 1 is read as a row of indexes")
	assert.Regexp(t, `^index\s+10\s+11\s+12\s+S1\s+3\s+crash\s+S2\s+3\s+3\s+4\s`, v.Text("#marked"))
	assert.Contains(t, v.Text("#fates"), "Entry 12 (term 4) can still be overwritten, or committed.")
	assert.Equal(t, v.Text("#logs"), visit(t, v.Value[string]("location.href")).Text("#logs"))

	v.Click("#repairs a")
	v.awaitText("#telling", "S2 wins term 7")
	assert.Contains(t, v.readToTheEnd(), "S3 deletes from entry 12 on")
}

func TestPastedTableKeepsItsServersAndCommands(t *testing.T) {
	v := visit(t, serveHere(t)+"#logs")
	v.typeLogs("| Server | 1 | 2 |\n|---|---|---|\n| 1 | 1 | 1 |\n| 2 | 2 | |\n| 3 | | |")
	v.awaitText("#notes", "is read as the name of a server")
	assert.Regexp(t, `^index\s+1\s+2\s+S1\s+1\s+1\s+crash\s+S2\s+2\s+crash\s+S3\s+crash`, v.Text("#marked"))

	v.typeLogs("S1: 1:x 2:y\nS2: 1:x 2:z")
	v.awaitText("#mistake", "These logs cannot occur")
}

func TestFiguresGetAHistory(t *testing.T) {
	v := visit(t, serveHere(t)+"#logs")
	links := v.Value[[]string]("[...document.querySelectorAll('#examples a')].map((a) => a.hash)")
	assert.NotEmpty(t, links)
	for _, link := range links {
		v.follow(link)
		assert.Contains(t, v.Text("#origin"), "These logs can occur.", link)
		assert.False(t, v.sees("#history[hidden]"), link)
	}
}
