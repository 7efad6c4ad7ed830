package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// awaitLeader returns the name of the leader, once there is one.
func (v visitor) awaitLeader() (name string) {
	v.t.Helper()
	v.Await("document.querySelector('#servers .leader') !== null")
	v.Read("document.querySelector('#servers .leader').dataset.server", &name)
	return name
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
	v.Click("#moves [data-cmd='crash " + first + "']")
	v.Await("document.querySelector('#servers .down') !== null")
	second := v.awaitLeader()
	assert.NotEqual(t, first, second)

	v.press(" ") // pauses, although the last click was on another button
	assert.Equal(t, "▶ Play", v.Text("#toggle"))
	assert.Contains(t, v.Text("#commentary"), second+" wins")
	v.click("#back")
	for backs := 0; !strings.Contains(v.Text("#events"), "votes for "+second); backs++ {
		require.Less(t, backs, 10, "idle ticks are no steps")
		v.click("#back")
	}
	const showsTheRule = "document.querySelector('#code').innerText.includes('RequestVote 2')"
	v.Await(showsTheRule)
	assert.Contains(t, v.Text("#servers [data-server="+second+"]"), "candidate")

	v.click("#copy")
	var link, picture, samePicture string
	v.Read("location.href", &link)
	v.Read("document.querySelector('#links').innerHTML", &picture)
	other := visit(t, link)
	other.Await(showsTheRule)
	other.Read("document.querySelector('#links').innerHTML", &samePicture)
	assert.Equal(t, picture, samePicture)
	for _, part := range []string{"#count", "#now", "#events", "#code", "#toggle"} {
		assert.Equal(t, v.Text(part), other.Text(part))
	}
}

func TestNextRunsToTheNextDecision(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/0/cluster+5+random-timeouts")
	v.click("#on")
	assert.Contains(t, v.Text("#events"), "campaigns for term 2")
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
	var pictures int
	v.Read(`(async () => {
		const times = new Set(), pictures = new Set()
		while (times.size < 3) {
			await new Promise(requestAnimationFrame)
			times.add(document.querySelector('#count').textContent)
			pictures.add(document.querySelector('#motion').innerHTML)
		}
		return pictures.size
	})()`, &pictures)
	assert.Equal(t, 3, pictures)
}
