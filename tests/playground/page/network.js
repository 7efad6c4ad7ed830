// The network: servers in a circle. A click cuts or mends a link; a line drawn across divides the cluster.
import { $, colour, el, fill } from './dom.js'

const centre = 100
const radius = 74
let places = [] // of the servers

const between = (a, b, part) => ({ x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part })

export function drawNetwork({ film, at }) {
  const { servers, way, cuts } = film.steps[at]
  places = servers.map((_, k) => {
    const angle = (k / servers.length) * 2 * Math.PI - Math.PI / 2
    return { x: centre + radius * Math.cos(angle), y: centre + radius * Math.sin(angle) }
  })
  const isCut = (a, b) => cuts.some(([from, to]) => (from === a && to === b) || (from === b && to === a))
  const links = servers.flatMap((_, b) => servers.slice(0, b).map((_, a) => drawLink(a + 1, b + 1, isCut(a + 1, b + 1))))
  const dots = way.map((m) => {
    const { x, y } = between(places[m.from - 1], places[m.to - 1], m.label.startsWith('Heartbeat') ? 0.42 : 0.68)
    return el('circle', { class: 'dot', 'data-message': m.id, cx: x, cy: y, r: 3.6, fill: colour(m.term || 1) })
  })
  fill('links', links, dots, servers.map(drawNode), el('path', { id: 'knife' }))
}

function drawLink(a, b, cut) {
  const [from, to] = [places[a - 1], places[b - 1]]
  const line = { x1: from.x, y1: from.y, x2: to.x, y2: to.y }
  const words = `${cut ? 'restore' : 'cut'} the link n${a} – n${b}`
  const command = `${cut ? 'reconnect' : 'cut'} n${a} n${b}`
  const names = { 'aria-label': words, 'data-cmd': command, 'data-of': `n${a} n${b}` }
  return el('g', { class: cut ? 'link cut' : 'link', role: 'button', tabindex: 0, ...names },
    el('title', {}, words), el('line', { ...line, class: 'reach' }), el('line', line),
    cut && el('text', { ...between(from, to, 0.5), 'text-anchor': 'middle', dy: '.36em' }, '✕'))
}

function drawNode({ name, role, term }, k) {
  const { x, y } = places[k]
  return el('g', { class: `node ${role}`, style: `--term:${colour(term)}` },
    el('circle', { cx: x, cy: y, r: 18 }), el('text', { x, y, 'text-anchor': 'middle', dy: '.35em' }, name))
}

// division is the command that separates the servers on both sides of a line.
function division(a, b) {
  const isLeft = (p) => (b.x - a.x) * (p.y - a.y) > (b.y - a.y) * (p.x - a.x)
  const names = (left) => places.flatMap((p, k) => (isLeft(p) === left ? [`n${k + 1}`] : [])).join(' ')
  return names(true) && names(false) && `cut ${names(true)} | ${names(false)}`
}

// listenForCuts calls act with a command for each line that is drawn.
export function listenForCuts(act) {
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
    const command = isLong(point(event)) && division(start, point(event))
    start = null
    if (command) act(command)
  })
}
