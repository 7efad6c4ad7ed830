package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that only a deliberate gesture makes a move. The random plays of guide_test.go test that looking makes none.

const electedLeader = "#free/2/cluster+5/timeout+n1/settle"

// script returns the commands of the play.
func (v visitor) script() []string {
	v.t.Helper()
	return v.Value[[]string]("import('./play.js').then(({ play }) => play.film.steps.map((step) => step.cmd))")
}

// movesOf returns the commands that a gesture adds to the script.
func (v visitor) movesOf(gesture func()) []string {
	v.t.Helper()
	before := v.script()
	gesture()
	v.await()
	return v.script()[len(before):]
}

// tap touches a point, and returns once the browser has turned that into a click.
func (v visitor) tap(x, y float64) {
	v.t.Helper()
	v.Run("window.isTapped = false, addEventListener('click', () => { isTapped = true }, { once: true })")
	v.Tap(x, y)
	v.Await("isTapped")
	v.await()
}

// pressByScreenReader sends the events with which Firefox presses a control for a screen reader. They count as a
// first click, but no pointer goes down or up.
func (v visitor) pressByScreenReader(selector string) {
	v.t.Helper()
	const send = "document.querySelector(%q).dispatchEvent(new %s(%q, { bubbles: true, cancelable: true, detail: 1 }))"
	v.Run(fmt.Sprintf(send, selector, "MouseEvent", "mousedown"))
	v.Run(fmt.Sprintf(send, selector, "MouseEvent", "mouseup"))
	v.Run(fmt.Sprintf(send, selector, "PointerEvent", "click"))
	v.await()
}

func TestScreenReaderOfFirefoxPressesEachKindOfControl(t *testing.T) {
	v := visit(t, serveHere(t)+electedLeader)

	v.pressByScreenReader("[data-menu=n2]")
	assert.True(t, v.sees("details[open] [data-menu=n2]"), "the menu opens")

	moves := v.movesOf(func() { v.pressByScreenReader("[data-cmd='crash n2']") })
	assert.Equal(t, []string{"crash n2"}, moves)

	moves = v.movesOf(func() { v.pressByScreenReader(".link") })
	assert.Len(t, moves, 1, "a link in the picture is cut")
}

func TestUnfinishedGesturesMakeNoMove(t *testing.T) {
	v := visit(t, serveHere(t)+electedLeader)
	v.Press("Tab") // A key that is held must have gone down on this page.
	ring := v.Find("#ring")
	x, y := ring.Centre()
	left := ring.X + 5
	for name, gesture := range map[string]func(){
		"a drag with the right button": func() {
			v.BeginDrag("right", x, y, left, y)
			v.EndDrag("right", left, y)
		},
		"Escape during a drag": func() {
			v.BeginDrag("left", x, y, left, y)
			v.Press("Escape")
			v.EndDrag("left", left, y)
		},
		"a release outside the window": func() { v.Drag(x, y, -40, y) },
		"a press during which the picture moves": func() {
			v.BeginDrag("left", left, y, left, y)
			v.Run("document.querySelector('#ring').style.translate = '200px'")
			v.EndDrag("left", left, y)
			v.Run("document.querySelector('#ring').style.translate = ''")
		},
		"a held Enter on a link": func() {
			v.Run("document.querySelector('.link').dispatchEvent(new KeyboardEvent('keydown', { bubbles: true, key: 'Enter', repeat: true }))")
		},
		"a click that dismisses a menu": func() {
			v.Click("[data-menu=n2]")
			v.Click(".link")
		},
		"Shift with an arrow": func() { v.Press("Shift+ArrowRight") },
		// The browser sends no click for such a finger.
		"a finger that stops a scrolling page": func() {
			const touch = "document.querySelector('#on').dispatchEvent(new PointerEvent(%q, { bubbles: true, pointerType: 'touch', isPrimary: true }))"
			v.Run(fmt.Sprintf(touch, "pointerdown"))
			v.Run(fmt.Sprintf(touch, "pointerup"))
		},
	} {
		assert.Empty(t, v.movesOf(gesture), name)
	}
	assert.Len(t, v.movesOf(func() { v.Drag(x, y, left, y) }), 1, "the same drag cuts if it is finished")
}

func TestQuickClicksRepeatAMoveButDoNotUndoIt(t *testing.T) {
	address := serveHere(t)
	for name, c := range map[string]struct {
		first, second string // The later clicks land on the button that has replaced the first.
		wantMoves     int
	}{
		"crash":     {"[data-cmd='crash n1']", "[data-cmd^='start n1']", 1},
		"partition": {"#common [data-cmd^=cut]", "#common [data-cmd=reconnect]", 1},
		"a link":    {".link", ".link.cut", 1},
		"write":     {"#common [data-cmd^=set]", "#common [data-cmd^=set]", 3},
	} {
		t.Run(name, func(t *testing.T) {
			v := visit(t, address+electedLeader)

			moves := v.movesOf(func() {
				v.click(c.first)
				v.ClickAgain(c.second, 2)
				v.await()
				v.ClickAgain(c.second, 3)
			})

			assert.Len(t, moves, c.wantMoves)
		})
	}
}

func TestDoubleClickOnNextCountsTwice(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/0/cluster+3/crash+n1/crash+n2/crash+n3")

	v.click("#on")
	v.EndDoubleClick("#on")
	v.await()

	assert.Equal(t, "2 / 3", v.Text("#count"))
}

func TestFingerThatNarrowlyMissesAMessageInspectsIt(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/1/cluster+5/timeout+n1")
	v.Resize(390, 664)
	v.UseFinger()
	x, y := v.Find(".packet[aria-label$='to n2'] path").Centre()
	toX, toY := v.Find("[data-inspect=n2]").Centre()

	moves := v.movesOf(func() { v.tap(x+(toX-x)/4, y+(toY-y)/4) })

	assert.Empty(t, moves)
	assert.Contains(t, v.Text("#telling"), "RequestVote from n1 to n2")
}

func TestMenuStaysOpenUntilAMoveIsChosen(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/0/cluster+5+random-timeouts")
	v.Resize(390, 664)
	v.UseFinger()
	v.Await("document.querySelector('#servers .actions > button') === null") // A phone has all moves in the menus.
	v.Run("document.querySelector('[data-menu=n2]').scrollIntoView({ block: 'center' })")
	v.tap(v.Find("[data-menu=n2]").Centre())

	v.Press("ArrowRight") // The clock runs to the next event.
	v.await()
	require.True(t, v.sees("details[open] [data-menu=n2]"))
	moves := v.movesOf(func() { v.tap(v.Find("[data-cmd='crash n2']").Centre()) })

	assert.Equal(t, []string{"crash n2"}, moves)
	assert.False(t, v.sees("#servers details[open]"))
}

func TestMenuOpensAlthoughItIsRedrawnDuringTheClick(t *testing.T) {
	v := visit(t, serveHere(t)+electedLeader)
	x, y := v.Find("[data-menu=n2]").Centre()

	v.BeginDrag("left", x, y, x, y)
	v.Run("dispatchEvent(new Event('resize'))")
	v.EndDrag("left", x, y)

	assert.True(t, v.sees("details[open] [data-menu=n2]"))
}

func TestClickThatClosesAMenuStillInspects(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/2/cluster+3")
	v.click("#servers summary")

	v.click(".node")

	assert.False(t, v.sees("#servers details[open]"))
	assert.Contains(t, v.Text("#inspector"), "n1")
}
