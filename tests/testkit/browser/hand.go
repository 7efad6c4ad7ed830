package browser

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
)

// Await returns when a JavaScript condition holds.
func (p *Page) Await(condition string) {
	p.t.Helper()
	const look = `new Promise((resolve) => {
		const end = Date.now() + 60000
		const look = () => {
			const holds = Boolean(%s)
			if (holds || Date.now() > end) resolve(holds)
			else setTimeout(look, 5)
		}
		look()
	})`
	for {
		value, problem := p.evaluate(fmt.Sprintf(look, condition))
		if strings.Contains(problem, "navigated") || strings.Contains(problem, "context was destroyed") {
			continue // the next page has begun to load
		}
		require.Empty(p.t, problem, condition)
		require.Equal(p.t, "true", string(value), "waited for %s", condition)
		return
	}
}

// Place is where something is on the screen.
type Place struct{ X, Y, Width, Height float64 }

// Centre returns the point that a person aims at.
func (a Place) Centre() (x, y float64) { return a.X + a.Width/2, a.Y + a.Height/2 }

// Has reports whether a point is inside.
func (a Place) Has(x, y float64) bool {
	return x > a.X && x < a.X+a.Width && y > a.Y && y < a.Y+a.Height
}

// Find scrolls to an element and returns its place. The test fails if something covers its centre.
func (p *Page) Find(selector string) Place {
	p.t.Helper()
	const find = `(() => {
		const element = document.querySelector(%[1]q)
		if (!element) throw new Error('there is no ' + %[1]q)
		element.scrollIntoView({ block: 'nearest', inline: 'nearest', behavior: 'instant' })
		const { x, y, width, height } = element.getClientRects()[0] // a link may begin at the end of a line
		const top = document.elementFromPoint(x + width / 2, y + height / 2)
		if (!element.contains(top)) throw new Error(%[1]q + ' is covered by ' + top?.outerHTML.slice(0, 200))
		return { x, y, width, height }
	})()`
	return p.Value[Place](fmt.Sprintf(find, selector))
}

// Click presses and releases the mouse on an element.
func (p *Page) Click(selector string) {
	p.t.Helper()
	x, y := p.Find(selector).Centre()
	p.Drag(x, y, x, y)
}

// Activate presses a button with the keyboard. Unlike a click, it cannot miss a button that is moving.
func (p *Page) Activate(selector string) {
	p.t.Helper()
	const focus = `(() => {
		const element = document.querySelector(%q)
		element.focus()
		return element === document.activeElement
	})()`
	hasFocus := p.Value[bool](fmt.Sprintf(focus, selector))
	require.True(p.t, hasFocus, "%s must accept the focus", selector)
	p.Press("Enter")
}

// EndDoubleClick lets the second half of a double click land on an element.
func (p *Page) EndDoubleClick(selector string) {
	p.t.Helper()
	p.ClickAgain(selector, 2)
}

// ClickAgain lets a later click of a quick series land on an element. number counts the clicks of the series.
func (p *Page) ClickAgain(selector string, number int) {
	p.t.Helper()
	x, y := p.Find(selector).Centre()
	p.mouse("mousePressed", "left", x, y, number)
	p.mouse("mouseReleased", "left", x, y, number)
}

// Drag presses the mouse at one point and releases it at another.
func (p *Page) Drag(fromX, fromY, toX, toY float64) {
	p.t.Helper()
	p.BeginDrag("left", fromX, fromY, toX, toY)
	p.EndDrag("left", toX, toY)
}

// BeginDrag presses the left, middle or right button at one point, and moves the mouse to another.
func (p *Page) BeginDrag(button string, fromX, fromY, toX, toY float64) {
	p.t.Helper()
	p.mouse("mouseMoved", "none", fromX, fromY, 1)
	p.mouse("mousePressed", button, fromX, fromY, 1)
	if fromX != toX || fromY != toY {
		p.mouse("mouseMoved", button, toX, toY, 1)
	}
}

// EndDrag releases a button at a point.
func (p *Page) EndDrag(button string, x, y float64) {
	p.t.Helper()
	p.mouse("mouseReleased", button, x, y, 1)
}

// Scroll turns the mouse wheel at a point. Positive pixels scroll down.
func (p *Page) Scroll(x, y, pixels float64) {
	p.t.Helper()
	type wheel struct {
		Type   string  `json:"type"`
		X      float64 `json:"x"`
		Y      float64 `json:"y"`
		DeltaX float64 `json:"deltaX"`
		DeltaY float64 `json:"deltaY"`
	}
	p.call("Input.dispatchMouseEvent", wheel{Type: "mouseWheel", X: x, Y: y, DeltaY: pixels}, nil)
	p.awaitFrames()
}

// UseFinger gives the window a touch screen.
func (p *Page) UseFinger() {
	p.t.Helper()
	p.call("Emulation.setTouchEmulationEnabled", map[string]bool{"enabled": true}, nil)
	p.awaitFrames()
}

// Tap touches a point of the touch screen.
func (p *Page) Tap(x, y float64) {
	p.t.Helper()
	type touch struct {
		Type   string               `json:"type"`
		Points []map[string]float64 `json:"touchPoints"`
	}
	p.call("Input.dispatchTouchEvent", touch{"touchStart", []map[string]float64{{"x": x, "y": y}}}, nil)
	p.call("Input.dispatchTouchEvent", touch{"touchEnd", []map[string]float64{}}, nil)
}

func (p *Page) mouse(kind, button string, x, y float64, clickCount int) {
	p.t.Helper()
	p.call("Input.dispatchMouseEvent", map[string]any{"type": kind, "button": button, "x": x, "y": y, "clickCount": clickCount}, nil)
}

// codes are those of keys that write no text.
var codes = map[string]int{"Tab": 9, "Escape": 27, "Home": 36, "ArrowLeft": 37, "ArrowRight": 39}

const shiftModifier = 8

// Press presses keys, one after the other: a letter, or a name such as ArrowLeft or Shift+Home.
func (p *Page) Press(keys ...string) {
	p.t.Helper()
	for _, name := range keys {
		key, hasShift := strings.CutPrefix(name, "Shift+")
		event := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": codes[key]}
		if hasShift {
			event["modifiers"] = shiftModifier
		}
		switch {
		case key == "Enter":
			event["text"], event["windowsVirtualKeyCode"] = "\r", 13
		case codes[key] == 0:
			event["text"], event["windowsVirtualKeyCode"] = key, int(strings.ToUpper(key)[0])
		}
		p.call("Input.dispatchKeyEvent", event, nil)
		event["type"] = "keyUp"
		delete(event, "text")
		p.call("Input.dispatchKeyEvent", event, nil)
	}
}

// Type writes text where the focus is.
func (p *Page) Type(text string) {
	p.t.Helper()
	p.call("Input.insertText", map[string]any{"text": text}, nil)
}
