package browser

import (
	"fmt"

	"github.com/stretchr/testify/assert"
)

// sizes are those of a large and a small laptop, a tablet and a telephone.
var sizes = [][2]int{{1440, 900}, {1280, 800}, {1024, 768}, {390, 844}}

// CheckAccess checks what people with weak eyes, a screen reader or a small screen need from the page as
// it is now.
func (p *Page) CheckAccess() {
	p.t.Helper()
	p.checkNames()
	for _, scheme := range []string{"light", "dark"} {
		p.Prefer("prefers-color-scheme", scheme)
		var pale []string
		p.Read(paleText, &pale)
		assert.Empty(p.t, pale, "text with little contrast, %s", scheme)
	}
	for _, size := range sizes {
		p.Resize(size[0], size[1])
		var wide []string
		p.Read(tooWide, &wide)
		assert.Empty(p.t, wide, "wider than a window of %v", size)
	}
	p.Resize(1280, 800)
}

// checkNames checks that a screen reader has a word for everything that can be pressed or filled in.
func (p *Page) checkNames() {
	p.t.Helper()
	var tree struct {
		Nodes []struct {
			Ignored          bool
			Role, Name       struct{ Value any }
			BackendDOMNodeID int
		}
	}
	p.call("Accessibility.getFullAXTree", map[string]any{}, &tree)
	for _, n := range tree.Nodes {
		switch n.Role.Value {
		case "button", "link", "textbox", "searchbox", "DisclosureTriangle":
			if !n.Ignored && (n.Name.Value == nil || n.Name.Value == "") {
				var element struct{ OuterHTML string }
				p.call("DOM.getOuterHTML", map[string]any{"backendNodeId": n.BackendDOMNodeID}, &element)
				assert.Fail(p.t, fmt.Sprintf("a %v has no name: %s", n.Role.Value, element.OuterHTML))
			}
		}
	}
}

// paleText lists texts whose contrast to what lies behind them is below 4.5, as WCAG 2.2 measures it. It
// paints the backgrounds and then the text on one pixel. Drawings and disabled buttons are exempt.
const paleText = `(() => {
	const canvas = new OffscreenCanvas(1, 1).getContext('2d', { willReadFrequently: true })
	const paint = (colour, opacity) => {
		canvas.globalAlpha = opacity
		canvas.fillStyle = colour
		canvas.fillRect(0, 0, 1, 1)
		const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map((v) => {
			const part = v / 255
			return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4
		})
		return 0.2126 * r + 0.7152 * g + 0.0722 * b
	}
	const contrast = (element) => {
		const around = []
		const { x, y } = element.getBoundingClientRect()
		let isInside = false // of a box that nothing leaves
		for (let e = element; e; e = e.parentElement) {
			const box = e.getBoundingClientRect()
			const style = getComputedStyle(e)
			isInside ||= e === document.body || style.overflow !== 'visible'
			if (isInside || (x >= box.left && x <= box.right && y >= box.top && y <= box.bottom)) around.unshift(style)
		}
		let opacity = 1
		let behind = paint('Canvas', 1)
		for (const style of around) behind = paint(style.backgroundColor, opacity *= style.opacity)
		const text = paint(getComputedStyle(element).color, opacity)
		return (Math.max(text, behind) + 0.05) / (Math.min(text, behind) + 0.05)
	}
	const isText = (node) => node.nodeType === Node.TEXT_NODE && node.data.trim()
	return [...document.body.querySelectorAll(':not(svg, svg *, :disabled, :disabled *, script)')]
		.filter((e) => [...e.childNodes].some(isText) && e.checkVisibility({ visibilityProperty: true }) && contrast(e) < 4.5)
		.map((e) => contrast(e).toFixed(1) + ': ' + e.outerHTML.slice(0, 120))
})()`

// tooWide lists what sticks out of a page that scrolls sideways.
const tooWide = `(() => {
	const { scrollWidth, clientWidth } = document.documentElement
	if (scrollWidth <= clientWidth) return []
	return [scrollWidth + ' > ' + clientWidth, ...[...document.body.querySelectorAll('*')]
		.filter((e) => e.getBoundingClientRect().right > clientWidth + 1).slice(0, 5).map((e) => e.outerHTML.slice(0, 120))]
})()`
