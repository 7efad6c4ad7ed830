package browser

import (
	"fmt"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// CheckForcedColors checks that a contrast theme leaves the backgrounds and shadows of some elements alone.
// Such a theme removes both, which hides whatever only they express.
func (p *Page) CheckForcedColors(selectors ...string) {
	p.t.Helper()
	for _, selector := range selectors {
		p.Prefer("forced-colors", "none")
		usual := p.backgrounds(selector)
		require.NotEmpty(p.t, usual, "there is no %s", selector)
		p.Prefer("forced-colors", "active")
		assert.Equal(p.t, usual, p.backgrounds(selector), "%s under forced colors", selector)
	}
	p.Picture("forced-colors.png")
	p.Prefer("forced-colors", "none")
}

// backgrounds describes what is painted behind each match of a selector, which may end with ::before.
func (p *Page) backgrounds(selector string) []string {
	p.t.Helper()
	const describe = `(() => {
		const [selector, pseudoElement] = %q.split(/(?=::)/)
		return [...document.querySelectorAll(selector)].map((element) => {
			const { backgroundColor, backgroundImage, boxShadow } = getComputedStyle(element, pseudoElement)
			return [backgroundColor, backgroundImage, boxShadow].join(' ')
		})
	})()`
	return p.Value[[]string](fmt.Sprintf(describe, selector))
}
