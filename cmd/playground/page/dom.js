// This file has the helpers that build DOM elements. They insert strings as text nodes, never as HTML,
// so a script from a URL cannot inject markup.

const svgTags = new Set(['svg', 'g', 'line', 'path', 'rect', 'circle', 'text', 'title'])

export const $ = (id) => document.getElementById(id)

// labels holds the names that a student has given to the servers n1, n2 and so on.
let labels = []
export function useLabels(servers) {
  labels = servers?.map(({ label }) => label.replace(/^(\d+)\)?$/, 'S$1')) ?? []
}

// labeled puts those names into a text. All text passes through el or fill, so no pane needs to know them.
const labeled = (child) => (typeof child === 'string' ? child.replace(/\bn(\d)\b/g, (name, number) => labels[number - 1] || name) : child)

// el creates an element. It omits attributes that are undefined or false, and children that are falsy
// (except 0), so callers can write `condition && value`. Children may be nested in arrays.
export function el(tag, attributes = {}, ...children) {
  const element = svgTags.has(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag)
  for (const [key, value] of Object.entries(attributes)) {
    const text = key === 'aria-label' ? labeled(value) : value
    if (value !== undefined && value !== false) element.setAttribute(key, value === true ? '' : text)
  }
  element.append(...children.flat(Infinity).filter((child) => child || child === 0).map(labeled))
  return element
}

// fill replaces the children of the element with the given id. It omits falsy children.
export const fill = (id, ...children) => $(id).replaceChildren(...children.flat(Infinity).filter(Boolean).map(labeled))

// update is like fill, but keeps each child that has not changed. A screen reader announces whatever enters a live region,
// so it would repeat the whole region after each redraw.
export function update(id, ...children) {
  const oldNodes = [...$(id).childNodes]
  const newNodes = [...el('div', {}, children).childNodes]
  newNodes.forEach((node, k) => {
    if (!oldNodes[k]) $(id).append(node)
    else if (!oldNodes[k].isEqualNode(node)) oldNodes[k].replaceWith(node)
  })
  for (const node of oldNodes.slice(newNodes.length)) node.remove()
}

// groupBy stands in for Object.groupBy, which Safari lacks before 17.4.
export function groupBy(items, keyOf) {
  const groups = {}
  for (const item of items) {
    const key = keyOf(item)
    groups[key] ??= []
    groups[key].push(item)
  }
  return groups
}

// termColor returns the CSS color of a term. Terms 0 and 1 are gray, and later terms cycle through six colors.
export const termColor = (term) => `var(--term${term < 2 ? 1 : ((term - 2) % 6) + 2})`

// rem returns the size of the CSS unit rem in pixels. The size depends on the width of the window.
export const rem = () => parseFloat(getComputedStyle(document.documentElement).fontSize)
