// This file draws the network pane, with the servers in a circle. A click on the network link between
// two servers cuts or restores that link. Dragging a line across the pane partitions the cluster. In the
// running view, the pane also shows the timers, and its messages travel. A first reading can skip this file.
import { longestTimeoutTicks, tickMillis } from './clock.js'
import { $, el, fill, termColor } from './dom.js'
import { packetName } from './words.js'

const center = 100
const radius = 74
const timerRadius = 21.5
// positions holds the center of each server, in the coordinates of the SVG.
let positions = []

// between returns the point that lies the given fraction of the way from a to b.
const between = (a, b, fraction) => ({ x: a.x + (b.x - a.x) * fraction, y: a.y + (b.y - a.y) * fraction })

export function drawNetwork({ film, at, inRunningView }) {
  const { servers, cuts } = film.steps[at]
  positions = servers.map((_, k) => {
    const angle = (k / servers.length) * 2 * Math.PI - Math.PI / 2
    return { x: center + radius * Math.cos(angle), y: center + radius * Math.sin(angle) }
  })
  const isCut = (a, b) => cuts.some(([from, to]) => (from === a && to === b) || (from === b && to === a))
  const links = servers.flatMap((_, b) => servers.slice(0, b).map((_, a) => drawLink(a + 1, b + 1, isCut(a + 1, b + 1))))
  fill('links', links, servers.map(inRunningView ? drawLargeNode : drawNode), el('g', { id: 'motion' }), el('path', { id: 'knife' }))
}

// drawMotion draws the messages and the timers. The argument phase is the fraction of a tick that has
// passed since the current step.
export function drawMotion({ film, at, inRunningView }, phase) {
  const { servers, way: inFlight } = film.steps[at]
  if (!inRunningView) return fill('motion', inFlight.map(drawWaitingMessage))
  // A heartbeat would cover a message that travels beside it.
  const isCovered = (m) => isHeartbeat(m) && inFlight.some((other) => !isHeartbeat(other) && other.from === m.from && other.to === m.to)
  fill('motion',
    servers.map((server, k) => server.timer && drawTimer(server.timer, positions[k], phase)),
    inFlight.filter((m) => !isCovered(m)).map((m) => drawTravelingMessage(m, phase)))
}

const isReply = (message) => message.label.endsWith('Reply')
const isHeartbeat = (message) => message.label.startsWith('Heartbeat')

function drawWaitingMessage(m) {
  const { x, y } = between(positions[m.from - 1], positions[m.to - 1], isHeartbeat(m) ? 0.42 : 0.68)
  const style = `--term:${termColor(m.term || 1)}`
  return el('circle', { class: isReply(m) ? 'dot reply' : 'dot', 'data-message': m.id, cx: x, cy: y, r: 3, style })
}

function drawTravelingMessage(m, phase) {
  const [from, to] = [positions[m.from - 1], positions[m.to - 1]]
  const [now, next] = m.travel
  const covered = Math.min(now + (next - now) * phase, 1)
  // The message travels from the edge of one timer to the edge of the other.
  const margin = (timerRadius + 7) / Math.hypot(to.x - from.x, to.y - from.y)
  const { x, y } = between(from, to, margin + covered * (1 - 2 * margin))
  return el('g', { class: isReply(m) ? 'packet reply' : 'packet', style: `--term:${termColor(m.term || 1)}` },
    el('circle', { cx: x, cy: y, r: isHeartbeat(m) ? 1.8 : 2.8 }), el('text', { x, y: y + 7 }, packetName(m)))
}

// drawTimer draws all timers to one scale, so that the shortest arc is the first to run out. Only a
// candidate that has failed repeatedly can have a longer timeout than that scale.
function drawTimer({ left, timeout }, { x, y }, phase) {
  const share = Math.max(left - phase, 0) / Math.max(timeout, longestTimeoutTicks)
  const ring = { cx: x, cy: y, r: timerRadius, pathLength: 1, transform: `rotate(-90 ${x} ${y})` }
  return el('g', { class: left <= 8 ? 'timer low' : 'timer' },
    el('circle', { ...ring, class: 'track' }), el('circle', { ...ring, 'stroke-dasharray': `${share} 1` }),
    el('text', { x, y: y + 13 }, `${left * tickMillis} ms`))
}

function drawLargeNode({ name, role, term }, k) {
  const { x, y } = positions[k]
  const command = `${role === 'down' ? 'start' : 'crash'} ${name}`
  return el('g', { class: `node large ${role}`, style: `--term:${termColor(term)}`, 'data-cmd': command },
    el('title', {}, command), el('circle', { cx: x, cy: y, r: 18 }),
    el('text', { class: 'name', x, y: y - 5 }, name), el('text', { x, y: y + 1.5 }, role), el('text', { x, y: y + 7.3 }, `term ${term}`))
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

function drawNode({ name, role, term, standing = '' }, k) {
  const { x, y } = positions[k]
  return el('g', { class: `node ${role} ${standing}`, style: `--term:${termColor(term)}` },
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
    $('knife')?.removeAttribute('d')
    if (command) execute(command)
  })
}
