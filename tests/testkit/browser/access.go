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
		pale := p.Value[[]string](paleText)
		assert.Empty(p.t, pale, "text with little contrast, %s", scheme)
	}
	for _, size := range sizes {
		p.Resize(size[0], size[1])
		wide := p.Value[[]string](tooWide)
		assert.Empty(p.t, wide, "wider than a window of %v", size)
	}
	p.Resize(1280, 800)
}

// checkNames checks that a screen reader has a word for everything that can be pressed or filled in, that it can tell
// the buttons apart, and that no drawing has only a symbol to offer.
func (p *Page) checkNames() {
	p.t.Helper()
	type text struct{ Value string }
	var tree struct {
		Nodes []struct {
			Ignored                 bool
			Role, Name, Description text
			BackendDOMNodeID        int
		}
	}
	p.call("Accessibility.getFullAXTree", map[string]any{}, &tree)
	buttons := map[string]string{} // the HTML of a button, by its name and description
	for _, n := range tree.Nodes {
		role := n.Role.Value
		isButton := role == "button" || role == "DisclosureTriangle"
		isControl := isButton || role == "link" || role == "textbox" || role == "searchbox"
		if n.Ignored || !isControl {
			continue
		}
		if n.Name.Value == "" {
			assert.Fail(p.t, fmt.Sprintf("a %v has no name: %s", role, p.htmlOf(n.BackendDOMNodeID)))
		}
		if isButton {
			spoken := n.Name.Value + " " + n.Description.Value
			html := p.htmlOf(n.BackendDOMNodeID)
			if other, isTaken := buttons[spoken]; isTaken {
				assert.Equal(p.t, other, html, "different buttons have the name %q", spoken)
			}
			buttons[spoken] = html
		}
	}
	symbols := p.Value[[]string](bareSymbols)
	assert.Empty(p.t, symbols, "drawn symbols that have no name")
}

func (p *Page) htmlOf(nodeID int) string {
	p.t.Helper()
	var element struct{ OuterHTML string }
	p.call("DOM.getOuterHTML", map[string]int{"backendNodeId": nodeID}, &element)
	return element.OuterHTML
}

// bareSymbols lists the drawn texts that have no letter or digit, unless they are part of something that has a name.
const bareSymbols = `[...document.querySelectorAll('svg text')]
	.filter((e) => /^[^\p{L}\p{N}]+$/u.test(e.textContent) && !e.closest('[aria-label]:is(svg, svg *), [aria-hidden], [inert]'))
	.map((e) => e.parentElement.outerHTML.slice(0, 120))`

// paleText lists texts whose contrast to what lies behind them is below 4.5, as WCAG 2.2 measures it. It
// paints the backgrounds, the shapes below a drawn text, and then the text on one pixel. Disabled buttons are exempt.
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
	const shapesBelow = (text) => {
		const { x, y, width, height } = text.getBoundingClientRect()
		const center = new DOMPoint(x + width / 2, y + height / 2)
		return [...text.ownerSVGElement.querySelectorAll('circle, rect')]
			.filter((shape) => text.compareDocumentPosition(shape) & Node.DOCUMENT_POSITION_PRECEDING)
			.filter((shape) => shape.checkVisibility({ visibilityProperty: true }))
			.filter((shape) => shape.isPointInFill(center.matrixTransform(shape.getScreenCTM().inverse())))
			.map((shape) => getComputedStyle(shape))
			.filter((style) => style.fill !== 'none')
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
		const { color, fill, stroke, paintOrder } = getComputedStyle(element)
		const isDrawn = element instanceof SVGElement
		if (isDrawn) {
			for (const shape of shapesBelow(element)) behind = paint(shape.fill, shape.opacity * shape.fillOpacity)
			if (paintOrder.startsWith('stroke')) behind = paint(stroke, opacity) // The text has an outline.
		}
		const text = paint(isDrawn ? fill : color, opacity)
		return (Math.max(text, behind) + 0.05) / (Math.min(text, behind) + 0.05)
	}
	const isText = (node) => node.nodeType === Node.TEXT_NODE && node.data.trim()
	return [...document.body.querySelectorAll(':not(title, :disabled, :disabled *, script)')]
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
