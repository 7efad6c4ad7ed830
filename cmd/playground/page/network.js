// This file draws the picture: the servers in a ring, with their timers, messages and clients. A click on
// the link between two servers cuts or restores that link. Dragging a line across the picture partitions
// the cluster. A click on a server inspects it.
import { drawClients } from './clients.js'
import { longestTimeoutTicks, tickMillis } from './clock.js'
import { $, el, fill, termColor } from './dom.js'
import { angleOf, between, distance, ringPositions } from './geometry.js'
import { drawHalo, drawLosses, drawMessages } from './messages.js'
import { isRecording, isShown, isUp, isWatching, narratedStep, play, stepBefore } from './play.js'
import { roleName } from './words.js'

// positions holds the center of each server, in the coordinates of the SVG.
let positions = []

export function drawNetwork() {
  const step = play.film.steps[play.at]
  const { servers, cuts } = step
  positions = ringPositions(servers)
  const isCut = (a, b) => cuts.some(([from, to]) => from === a && to === b)
  const links = servers.flatMap((_, b) => servers.slice(0, b).map((_, a) => drawLink(a + 1, b + 1, isCut)))
  fill('ring', links, el('g', { id: 'halos' }), drawClients(step, stepBefore(), positions),
    servers.map(drawNode), el('g', { id: 'timers' }), servers.map(drawValue),
    play.mode === 'manual' && drawLosses(play.film.steps[narratedStep()], positions),
    el('g', { id: 'motion' }), el('path', { id: 'knife' }))
}

// drawMotion draws the timers and the messages. The argument phase is the fraction of a tick that has
// passed since the current step, and next says what the Next button does.
export function drawMotion(phase, next) {
  const { servers, way: inFlight } = play.film.steps[play.at]
  const drawTimer = doesTimePass() ? runningTimers(phase) : scriptedTimers(next)
  fill('timers', servers.map((server, k) => server.timer && drawTimer(server, positions[k])))
  const packets = drawMessages(inFlight, positions, phase, next.messages)
  fill('motion', packets)
  fill('halos', packets.map(drawHalo))
}

// doesTimePass reports whether the timers count down, as in Play and in a recording with the command run.
const doesTimePass = () => play.mode !== 'manual' || (isRecording() && play.film.steps.at(-1).clock > 0)

// runningTimers draws all timers to one scale, so that the shortest arc is the first to run out. Only a
// candidate that has failed repeatedly can have a longer timeout than that scale.
const runningTimers = (phase) => ({ timer: { left, timeout } }, position) => {
  const share = Math.max(left - phase, 0) / Math.max(timeout, longestTimeoutTicks)
  return drawArc(position, share, `${left * tickMillis} ms`)
}

// scriptedTimers draws the timers only where they decide something: if the next command fires one, or if
// the script asks for them. No time passes, so the arcs only show which timers run out first.
function scriptedTimers({ command = '' }) {
  const firing = command.startsWith('timeout') ? command.split(' ') : []
  const isTopic = firing.length > 0 || play.film.steps[narratedStep()].showsTimers
  return ({ name }, position) => isTopic && drawArc(position, firing.includes(name) ? 0.08 : 0.7, '')
}

function drawArc({ x, y }, share, text) {
  const ring = { r: 22.3, pathLength: 1, transform: 'rotate(-90)' }
  return el('g', { class: share < 0.27 ? 'timer low' : 'timer', transform: `translate(${x} ${y})` },
    el('circle', { ...ring, class: 'track' }), el('circle', { ...ring, 'stroke-dasharray': `${share} 1` }), el('text', { y: 14.3 }, text))
}

function drawNode(server, k) {
  const { name, role, term, standing } = server
  const { x, y } = positions[k]
  const label = `state of ${name}`
  const asButton = { role: 'button', tabindex: 0, 'aria-label': label, 'data-inspect': name, 'data-of': label }
  const isOutside = role === 'follower' && ['removed', 'no member'].includes(standing)
  const hasRole = isShown('roles') || !isUp(server)
  const hasTerm = isShown('terms') && role !== 'wiped'
  const linesBelowName = [hasRole, hasTerm || role === 'wiped'].filter(Boolean).length
  const top = [3.3, -1, -6][linesBelowName]
  return el('g', { class: `node ${isOutside ? 'outside' : role}`, style: `--term:${termColor(term)}`, transform: `translate(${x} ${y})`, ...asButton },
    el('title', {}, label), el('circle', { r: 19.5 }),
    el('text', { class: 'name', y: top }, name),
    hasRole && el('text', { class: 'standing', y: top + 7.2 }, roleName(server)),
    hasTerm && el('text', { y: top + 13.8 }, `term ${term}`),
    role === 'wiped' && el('text', { class: 'name bad', y: 12 }, '✕'))
}

// drawValue shows the contents of a server's state machine, as a tag below the server's timer.
function drawValue({ applied }, k) {
  if (!applied || !isShown('applied')) return null
  const text = applied.join(' ').slice(0, 12)
  const width = 4 * text.length + 6
  return el('g', { class: 'value', transform: `translate(${positions[k].x} ${positions[k].y + 28.5})` },
    el('rect', { x: -width / 2, y: -4.5, width, height: 9, rx: 2.5 }), el('text', { y: 2.2 }, text))
}

// A link that is cut one way shows an arrow in the direction that still works.
function drawLink(a, b, isCut) {
  const [from, to] = [positions[a - 1], positions[b - 1]]
  const cut = isCut(a, b) || isCut(b, a)
  const isOneWay = isCut(a, b) !== isCut(b, a)
  const direction = isCut(a, b) ? angleOf(to, from) : angleOf(from, to)
  const line = { x1: from.x, y1: from.y, x2: to.x, y2: to.y }
  const words = `${cut ? 'restore' : 'cut'} the link n${a} – n${b}`
  const command = `${cut ? 'reconnect' : 'cut'} n${a} n${b}`
  const [sender, receiver] = isCut(a, b) ? [a, b] : [b, a]
  const state = isOneWay ? `the link from n${sender} to n${receiver} is cut` : `the link n${a} – n${b} is cut`
  const asImage = cut && { role: 'img', 'aria-label': state }
  const asButton = { role: 'button', tabindex: 0, 'aria-label': words, 'data-cmd': command, 'data-of': `n${a} n${b}` }
  return el('g', { class: cut ? 'link cut' : 'link', ...(isWatching() ? asImage : asButton) },
    !isWatching() && el('title', {}, words), el('line', { ...line, class: 'reach' }), el('line', line),
    cut && el('text', { ...between(from, to, isOneWay ? 0.36 : 0.5), dy: '.36em', style: isOneWay && `rotate:${direction}rad` }, isOneWay ? '➜' : '✕'))
}

// The functions below take the ends of a drag as points in the window, because the picture may move during the drag.

const inPicture = ({ x, y }) => new DOMPoint(x, y).matrixTransform($('ring').getScreenCTM().inverse())

// isLongDrag reports whether a drag is long enough to show its direction.
export const isLongDrag = (start, end) => distance(inPicture(start), inPicture(end)) > 30

// drawKnife draws the line between the two ends of a drag. An empty list erases the line.
export function drawKnife(ends) {
  const [a, b] = ends.map(inPicture)
  if (a) $('knife').setAttribute('d', `M${a.x} ${a.y}L${b.x} ${b.y}`)
  else $('knife')?.removeAttribute('d')
}

// partitionCommand returns the command that partitions the cluster along the line of a drag. It
// returns '' if all servers are on the same side of the line.
export function partitionCommand(start, end) {
  const [a, b] = [start, end].map(inPicture)
  const isLeft = (p) => (b.x - a.x) * (p.y - a.y) > (b.y - a.y) * (p.x - a.x)
  const names = (left) => positions.flatMap((p, k) => (isLeft(p) === left ? [`n${k + 1}`] : [])).join(' ')
  return names(true) && names(false) && `cut ${names(true)} | ${names(false)}`
}
