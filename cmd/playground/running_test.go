package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// awaitLeader returns the name of the leader, once there is one.
func (v visitor) awaitLeader() string {
	v.t.Helper()
	v.Await("document.querySelector('#servers .leader') !== null")
	return v.Value[string]("document.querySelector('#servers .leader').dataset.server")
}

func TestWatchAFailover(t *testing.T) { watchAFailover(t, serveHere(t)) }

func watchAFailover(t *testing.T, address string) {
	v := visit(t, address)
	v.Click("#watch")
	v.Await("!document.querySelector('#stage').hidden")
	v.Click("#speed")
	v.Press("ArrowRight", "ArrowRight")
	assert.Equal(t, "5× slower", v.Text("#slowdown"))
	first := v.awaitLeader()
	v.Click("#servers [data-cmd='crash " + first + "']")
	v.Await("document.querySelector('#servers .down') !== null")
	second := v.awaitLeader()
	assert.NotEqual(t, first, second)

	v.press(" ") // pauses, although the last click was on another button
	assert.Equal(t, "▶ Play", v.Text("#toggle"))
	assert.Contains(t, v.Text("#commentary"), second+" wins")
	v.click("[data-pane=why]")
	for backs := 0; !strings.Contains(v.Text("#events"), "votes for "+second); backs++ {
		require.Less(t, backs, 10, "idle ticks are no steps")
		v.click("#back")
	}
	const showsTheRule = "document.querySelector('#code').innerText.includes('RequestVote 2')"
	v.Await(showsTheRule)
	assert.Contains(t, v.Text("#servers [data-server="+second+"]"), "candidate")

	v.click("#copy")
	link := v.Value[string]("location.href")
	picture := v.Value[string]("document.querySelector('#ring').innerHTML")
	other := visit(t, link)
	other.click("[data-pane=why]")
	other.Await(showsTheRule)
	samePicture := other.Value[string]("document.querySelector('#ring').innerHTML")
	assert.Equal(t, picture, samePicture)
	for _, part := range []string{"#count", "#now", "#events", "#code", "#toggle"} {
		assert.Equal(t, v.Text(part), other.Text(part))
	}
}

func TestNextRunsToTheNextDecision(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/0/cluster+5+random-timeouts")
	v.click("#on")
	assert.Contains(t, v.Text("#commentary"), "votes for itself in term 2")
}

// recording has an acknowledged write, and a write whose leader crashes.
const recording = "cluster+3+random-timeouts/timeout+n1/run+9/set+n1+x=1/run+5/set+n1+x=2/run+3/crash+n1/run+2"

func TestReplayReachesTheRecordedStateUnlessTheViewerActs(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/8/"+recording)
	state := func() string {
		all := v.Value[string]("document.querySelector('#ring').textContent")
		return all + v.Text("#servers") + v.Text("#count") + v.Text(".headline")
	}
	recorded := state()
	require.Contains(t, recorded, "unknown")

	v.click("#first")
	v.Click("#speed")
	v.Press("ArrowRight", "ArrowRight")
	v.click("#toggle")
	v.Await("document.querySelector('#toggle').textContent.includes('Play')")
	assert.Equal(t, recorded, state())

	v.click("#first")
	assert.Contains(t, v.Text("#telling"), "Play replays the recorded steps.")
	v.click("#servers [data-cmd='crash n3']")
	v.click("#toggle")
	v.Await("parseFloat(document.querySelector('#count').textContent) > 0.15")
	assert.False(t, v.sees(".client"), "the recorded writes are gone")
}

func TestRunPausesAtItsLimitAndOffersAFreshStart(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/1/cluster+5+random-timeouts/run+11999")
	v.Click("#toggle")
	v.Await("document.querySelector('#toggle').disabled")
	assert.Equal(t, "120.00 s", v.Text("#count"))
	v.Click("#telling a")
	v.Await("document.querySelector('#count').textContent.startsWith('0.')")
	assert.Equal(t, "Pause", v.Text("#toggle"))
}

func TestReducedMotionMovesNothingBetweenTicks(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/0/cluster+5+random-timeouts")
	v.Prefer("prefers-reduced-motion", "reduce")
	v.Click("#toggle")
	pictures := v.Value[int](`(async () => {
		const times = new Set(), pictures = new Set()
		while (times.size < 3) {
			await new Promise(requestAnimationFrame)
			times.add(document.querySelector('#count').textContent)
			pictures.add(document.querySelector('#ring').innerHTML)
		}
		return pictures.size
	})()`)
	assert.Equal(t, 3, pictures)
}
