// This file draws the network pane, with the servers in a circle. A click on the network link between
// two servers cuts or restores that link. Dragging a line across the pane partitions the cluster. A
// first reading can skip this file.
import { $, el, fill, termColor } from './dom.js'

const center = 100
const radius = 74
// positions holds the center of each server, in the coordinates of the SVG.
let positions = []

// between returns the point that lies the given fraction of the way from a to b.
const between = (a, b, fraction) => ({ x: a.x + (b.x - a.x) * fraction, y: a.y + (b.y - a.y) * fraction })

export function drawNetwork({ film, at }) {
  const { servers, way: inFlight, cuts } = film.steps[at]
  positions = servers.map((_, k) => {
    const angle = (k / servers.length) * 2 * Math.PI - Math.PI / 2
    return { x: center + radius * Math.cos(angle), y: center + radius * Math.sin(angle) }
  })
  const isCut = (a, b) => cuts.some(([from, to]) => (from === a && to === b) || (from === b && to === a))
  const links = servers.flatMap((_, b) => servers.slice(0, b).map((_, a) => drawLink(a + 1, b + 1, isCut(a + 1, b + 1))))
  // Each message in flight is a dot on its link.
  const dots = inFlight.map((m) => {
    const { x, y } = between(positions[m.from - 1], positions[m.to - 1], m.label.startsWith('Heartbeat') ? 0.42 : 0.68)
    return el('circle', { class: 'dot', 'data-message': m.id, cx: x, cy: y, r: 3.6, fill: termColor(m.term || 1) })
  })
  fill('links', links, dots, servers.map(drawNode), el('path', { id: 'knife' }))
}

function drawLink(a, b, cut) {
  const [from, to] = [positions[a - 1], positions[b - 1]]
  const line = { x1: from.x, y1: from.y, x2: to.x, y2: to.y }
  const words = `${cut ? 'restore' : 'cut'} the link n${a} – n${b}`
  const command = `${cut ? 'reconnect' : 'cut'} n${a} n${b}`
  const names = { 'aria-label': words, 'data-cmd': command, 'data-of': `n${a} n${b}` }
  return el('g', { class: cut ? 'link cut' : 'link', role: 'button', tabindex: 0, ...names },
    el('title', {}, words), el('line', { ...line, class: 'reach' }), el('line', line),
    cut && el('text', { ...between(from, to, 0.5), 'text-anchor': 'middle', dy: '.36em' }, '✕'))
}

function drawNode({ name, role, term }, k) {
  const { x, y } = positions[k]
  return el('g', { class: `node ${role}`, style: `--term:${termColor(term)}` },
    el('circle', { cx: x, cy: y, r: 18 }), el('text', { x, y, 'text-anchor': 'middle', dy: '.35em' }, name))
}

// partitionCommand returns the command that partitions the cluster along the line through a and b. It
// returns '' if all servers are on the same side of the line.
function partitionCommand(a, b) {
  const isLeft = (p) => (b.x - a.x) * (p.y - a.y) > (b.y - a.y) * (p.x - a.x)
  const names = (left) => positions.flatMap((p, k) => (isLeft(p) === left ? [`n${k + 1}`] : [])).join(' ')
  return names(true) && names(false) && `cut ${names(true)} | ${names(false)}`
}

// listenForCuts calls execute with a partition command whenever the user drags across the pane
// along a line that splits the servers into two groups.
export function listenForCuts(execute) {
  const box = $('links')
  let start
  const point = (event) => new DOMPoint(event.clientX, event.clientY).matrixTransform(box.getScreenCTM().inverse())
  const isLong = (end) => start && Math.hypot(end.x - start.x, end.y - start.y) > 30
  box.addEventListener('pointerdown', (event) => { start = point(event) })
  box.addEventListener('pointermove', (event) => {
    const end = point(event)
    if (!isLong(end)) return
    $('knife').setAttribute('d', `M${start.x} ${start.y}L${end.x} ${end.y}`)
  })
  addEventListener('pointerup', (event) => {
    const command = isLong(point(event)) && partitionCommand(start, point(event))
    start = null
    if (command) execute(command)
  })
}
