package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check how the page draws decisions and waves. decisionoracle_test.go checks that the decisions are true.

// marked lists the elements that match a selector in the logs, each as its server and its index.
func (v visitor) marked(selector string) []string {
	v.t.Helper()
	return v.Value[[]string]("[...document.querySelectorAll('#servers " + selector + "')].map((e) => " +
		"e.closest('.band').dataset.server + ' ' + e.closest('.cell').querySelector('i').textContent)")
}

func TestConsistencyCheckOutlinesBothEntries(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/06/7")

	assert.Equal(t, []string{"n1 2", "n2 2"}, v.marked(".compared"))
}

func TestLeaderMarksItsIndexesOnTheLogs(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/08/13") // n3 has just acknowledged entry 2.

	assert.Equal(t, []string{"n2 1", "n2 2", "n2 3", "n3 1", "n3 2"}, v.marked(".match"))
	assert.Equal(t, []string{"n2 4", "n3 3", "n4 3", "n5 3"}, v.marked(".next"))
}

func TestDeletedEntriesStayForOneStep(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/06/9")
	assert.Equal(t, []string{"n2 2", "n2 3", "n2 4"}, v.marked("del"))

	v.click("#on")

	assert.Empty(t, v.marked("del"))
}

func TestBrokenRuleIsRed(t *testing.T) {
	v := visit(t, serveHere(t)+"#what-if/previous-term-not-checked/0")

	for !v.sees(".verdict") {
		assert.False(t, v.sees(".decision.fault"))
		v.click("#on")
	}

	assert.Equal(t, "n1 accepts the request, although prevLogTerm 3 ≠ log[4].term 2", v.Text(".decision.fault"))
}

func TestEqualDecisionsShareALine(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/2/cluster+7/timeout+n1/deliver+RequestVote")

	assert.Regexp(t, `^n2 votes for n1: .* \(so do n3, n4, n5, n6, n7\)$`, v.Text("[data-server=n2] .decision"))
	assert.Empty(t, v.Text("[data-server=n3] .decision"))
}

func TestRefusalIsDrawnIfItIsTheResultOfWaves(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/2/cluster+2+term=3+n1=(1,2)+n2=(1,3)/timeout+n1/settle")

	assert.Contains(t, v.Text("[data-server=n2] .decision"), "n2 refuses its vote to n1")
}

func TestScreenReaderFindsTheCommittedEntries(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/03/7") // Only n1 knows that entry 3 is committed.

	assert.Equal(t, []string{"n1 1", "n1 2", "n1 3", "n2 1", "n2 2", "n3 1", "n3 2"}, v.marked("[role=img][aria-label=committed]"))
}

func TestSummaryDescribesThePictureAfterTheQuietSteps(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/2/cluster+3/timeout+n1/settle+quietly")

	assert.Contains(t, v.Text("#telling"), "n1 wins term 2")
	assert.NotContains(t, v.Text("#telling"), "votes that it needs")
}

func TestSummaryCountsCopiesUnlessALineDoes(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/3/cluster+5/timeout+n1/settle/set+n1+x=1/deliver+n1->n2/deliver+n2->n1")
	assert.Contains(t, v.Text("#telling"), "is on 1 of 5 servers")

	v.click("#on")
	v.click("#on")

	assert.Contains(t, v.Text("#servers"), "known copies 2 < majority 3")
	assert.NotContains(t, v.Text("#telling"), "of 5 servers")
}

func TestCodePaneIncludesTheQuietSteps(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/08/11") // n5 has crashed, and n1 has quietly won an election.

	v.click("[data-pane=why]")

	assert.Contains(t, v.Text("#events"), "n1 wins term 4")
	v.awaitText("#code", "countVote")
}

// beforeWaves is an election whose messages the next step delivers in waves: requests, votes, entries and replies.
const beforeWaves = "#free/1/cluster+3/timeout+n1/settle"

func TestAllPanesShowTheSameWave(t *testing.T) {
	v := visit(t, serveHere(t)+beforeWaves)
	v.click("[data-pane=why]")
	v.click("[data-inspect=n1] .name")

	v.Click("#on")
	v.Await(`document.querySelector('.in-waves .decision b') &&
		(window.panes = ['#ring', '#servers', '#state', '#events', '#telling'].map((id) => document.querySelector(id).textContent))`)
	panes := v.Value[[]string]("window.panes")

	assert.Contains(t, panes[1], "n2 votes for n1")
	for _, text := range panes {
		assert.NotRegexp(t, "leader|wins", text)
	}
	v.Await("!document.querySelector('.in-waves')")
	assert.Contains(t, v.Text("#state"), "State of n1 (leader)")
}

func TestNextSkipsToTheResultOfWaves(t *testing.T) {
	v := visit(t, serveHere(t)+beforeWaves+"/crash+n1")

	v.Run("[0, 1].forEach(() => document.querySelector('#on').click())")
	v.Await("'ready' in document.body.dataset")

	assert.False(t, v.sees(".in-waves"))
	assert.Contains(t, v.Text("[data-server=n1]"), "leader")
}

func TestColumnOfAWaveLeadsToTheResultOfItsStep(t *testing.T) {
	v := visit(t, serveHere(t)+beforeWaves+"/crash+n1")
	v.click("[data-pane=past]")

	v.Click("#on")
	v.Await(`document.querySelector('.in-waves [data-go="3"]')?.dispatchEvent(new MouseEvent('click', { bubbles: true }))`)
	v.await()

	assert.Equal(t, "2 / 3", v.Text("#count"))
}

func TestReducedMotionCutsToTheResultOfWaves(t *testing.T) {
	v := visit(t, serveHere(t)+beforeWaves)
	v.Prefer("prefers-reduced-motion", "reduce")

	v.Click("#on")
	v.Await("'ready' in document.body.dataset")

	assert.Contains(t, v.Text("[data-server=n1]"), "leader")
}

func TestReaderStepsThroughWaves(t *testing.T) {
	address := serveHere(t) + "#free/2/cluster+3/timeout+n1/settle"
	for _, motion := range []string{"no-preference", "reduce"} {
		v := visit(t, address)
		v.Prefer("prefers-reduced-motion", motion)

		v.Click("#wave")
		v.Await("document.querySelector('#wave').textContent === 'Next wave'")
		v.Click("#wave")
		v.Await("document.querySelector('#servers').textContent.includes('n2 votes for n1')")
		v.Click("[data-of='n2 n3']") // A cut would apply after the waves, so it must not end them.
		v.Click("[data-inspect=n1] .name")
		v.Await("document.querySelector('#state').textContent.includes('State of n1 (candidate)')")

		v.click("#on")
		assert.Contains(t, v.Text("#state"), "State of n1 (leader)")
	}
}
