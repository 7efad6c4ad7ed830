package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// inspected returns the values in the inspector, by their names.
func (v visitor) inspected() map[string]string {
	v.t.Helper()
	return v.Value[map[string]string](`Object.fromEntries([...document.querySelectorAll('#inspector tr')].map(({ cells: [name, value] }) =>
		[name.textContent, value.textContent.replaceAll('\u00a0', ' ')]))`)
}

func TestClickOnALeaderShowsTheStateOfFigure2(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/03/7") // n1 has committed x=1 with n2.

	v.click("[data-inspect=n1] .name")

	assert.Equal(t, map[string]string{
		"currentTerm": "2", "votedFor": "n1", "log[]": "[1@1, 2@2, 3@2]", "commitIndex": "3", "lastApplied": "3",
		"nextIndex[]": "[n2: 4, n3: 3]", "matchIndex[]": "[n2: 3, n3: 2]",
	}, v.inspected())
	v.CheckAccess()
}

func TestServerStateFollowsTheSteps(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/01/1")
	v.click("[data-inspect=n2] .name")
	assert.Equal(t, map[string]string{"currentTerm": "1", "votedFor": "null", "log[]": "[1@1]", "commitIndex": "0", "lastApplied": "0"}, v.inspected())

	v.click("#on")

	assert.Subset(t, v.inspected(), map[string]string{"currentTerm": "2", "votedFor": "n1"})
	assert.True(t, v.isOnScreen(".question"), "the lesson goes on beside the state")
}

func TestACrashLeavesOnlyTheDurableState(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/07/8") // n2 has x=1 only in memory.
	v.click("[data-inspect=n2] .name")
	assert.Regexp(t, `3@2\].*differs from its disk`, v.Text("#inspector"))

	v.click("#on")

	assert.Equal(t, map[string]string{
		"currentTerm": "2", "votedFor": "n1", "log[]": "[1@1, 2@2]", "commitIndex": "lost", "lastApplied": "lost",
	}, v.inspected())
}

func TestServerWithoutADiskHasNoState(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/1/cluster+3/destroy+n1")

	v.click("[data-inspect=n1]")

	assert.Contains(t, v.Text("#inspector"), "n1 has lost its disk")
	assert.Empty(t, v.inspected())
}

func TestServerStateOmitsWhatASnapshotHasReplaced(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/09/7")

	v.click("[data-inspect=n1] .name")

	assert.Regexp(t, `log\[\]\s+\[\]\s+.*snapshot, which ends at 3@2`, v.Text("#inspector"))
}

func TestClickOnAServerInspectsItInFreePlayToo(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/0/cluster+3")

	v.click(".node .name")

	assert.Contains(t, v.Text("#inspector"), "State of n1 (follower)")
}

func TestClusterStateAndCodeAreReadableTogether(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/08/13")
	v.Resize(1280, 650)

	v.click("[data-pane=why]")
	v.click("[data-inspect=n1] .name")

	assert.GreaterOrEqual(t, v.Find(".node .standing").Height, 9.0)
	for _, part := range []string{"#on", "#state", "#code"} {
		assert.True(t, v.isOnScreen(part), part)
	}
}

func TestInspectAServerByKeyboard(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/01")
	v.tabTo("state of n1")

	v.press("Enter", "ArrowRight")
	assert.Contains(t, v.Text("#inspector"), "State of n1 (candidate)")

	v.press("Escape")
	assert.False(t, v.sees("#inspector"))
	assert.Equal(t, "state of n1", v.focus())
}

func TestAnOpenServerLeavesTheFocusOnAMove(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/0/cluster+3")
	v.click("[data-inspect=n1] .name")

	v.press("1", "Enter")

	assert.Contains(t, v.focus(), "time out")
}

func TestHeartbeatMarksItsDifferenceFromThePaper(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/05/6") // n2 has just won.

	v.inspect("Heartbeat from n2 to n1")
	assert.Regexp(t, `prevLogIndex\s+0\s+differs from the paper`, v.Text("#inspector"))

	v.inspect("AppendEntries from n2 to n1")
	assert.NotContains(t, v.Text("#inspector"), "differs")
}
