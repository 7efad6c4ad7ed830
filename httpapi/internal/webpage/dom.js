// Helpers for building the page. They never parse text as markup.

const svgNamespace = 'http://www.w3.org/2000/svg'
const svgTags = new Set(['svg', 'line', 'path', 'text', 'title'])

export const $ = (id) => document.getElementById(id)

// el makes an element. Attributes and children that are undefined or false are left out.
export function el(tag, attributes = {}, ...children) {
  const element = svgTags.has(tag) ? document.createElementNS(svgNamespace, tag) : document.createElement(tag)
  for (const [key, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false) element.setAttribute(key, value)
  }
  element.append(...children.flat().filter((child) => child || child === 0))
  return element
}

// setText leaves unchanged text alone, so that it stays selected and a screen reader does not repeat it.
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text
}
