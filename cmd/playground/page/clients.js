// This file draws the clients in the corners of the picture. Each client has sent one request, and its
// card says what the client knows about the outcome.
import { el } from './dom.js'
import { angleOf, between, distance, serverRadius } from './geometry.js'
import { isRecording, isUp } from './play.js'

const card = { width: 74, height: 33 }
const corners = [{ x: 232, y: 18 }, { x: 38, y: 18 }, { x: 232, y: 206 }, { x: 38, y: 206 }]

const labels = { waiting: 'waiting …', rejected: '✕ rejected', unknown: '? unknown' }

// harms explains each kind of wrong result (see tests/sim/stagewrongresults.go).
const harms = { 'wrong read': 'a wrong result', 'missed write': 'but a read misses it', 'lost write': 'but a server lacks it' }

// isRetried reports whether client k has sent its request again. Without a session, only a rejected write
// is safe to repeat, so a later write of the same value counts as its retry.
function isRetried(clients, k) {
  const { request, outcome, retried } = clients[k]
  if (retried) return true
  const isRejectedWrite = outcome === 'rejected' && request.startsWith('write')
  return isRejectedWrite && clients.slice(k + 1).some((later) => later.request === request)
}

// detourAround returns how far a client goes to avoid hiding the client with index k. In a recording, the clients'
// results are the evidence, so a client hides a result only if no corner is free, and then the oldest.
function detourAround(clients, k) {
  if (k === undefined) return 0
  if (isRecording() && clients[k].outcome !== 'unknown') return 300 * (k + 1)
  return clients[k].outcome === 'waiting' ? 300 : 60
}

// seat returns, for each corner, the index of the client that is drawn there. A client takes a corner
// near its server. It prefers a free corner, and goes far to avoid hiding a client that still waits.
function seat(clients, positions) {
  const seated = corners.map(() => undefined)
  clients.forEach(({ server }, k) => {
    if (isRetried(clients, k)) return
    const costs = corners.map((corner, c) => distance(corner, positions[server - 1]) + detourAround(clients, seated[c]))
    seated[costs.indexOf(Math.min(...costs))] = k
  })
  return seated
}

// drawCard draws a client's request and its outcome. The answer to a read takes the outcome's place.
function drawCard({ request, outcome, detail, harm }, { x, y }) {
  const isRead = outcome === 'acknowledged' && detail
  const result = isRead ? `gets ${detail}` : outcome
  const note = harms[harm] ?? (isRead ? '' : detail)
  const top = note ? y - 7.5 : y - 3.5
  return el('g', { transform: `translate(${x} 0)` },
    el('rect', { x: -card.width / 2, y: y - card.height / 2, ...card, rx: 5 }),
    el('text', { y: top }, `client: ${request}`),
    el('text', { class: 'outcome', y: top + 10.5 }, outcome === 'acknowledged' ? `${harm ? '✕' : '✓'} ${result}` : labels[outcome]),
    note && el('text', { class: 'detail', y: top + 19 }, note))
}

// drawClient draws a card, and an arrow in the direction of the last thing said. The argument "before" is
// the client before the step, or undefined. style.css moves a dot along the arrow for each change. A server
// that is down has no connection, so its clients have no arrow.
function drawClient(client, before, corner, server, hasArrow) {
  const exit = Math.min(card.width / 2 / Math.abs(server.x - corner.x), card.height / 2 / Math.abs(server.y - corner.y))
  const near = between(corner, server, exit)
  const far = between(server, corner, serverRadius / distance(server, corner))
  const isAnswered = client.outcome !== 'waiting' && !client.detail?.endsWith('crashed')
  const [from, to] = isAnswered ? [far, near] : [near, far]
  const classes = ['client', client.outcome, client.harm && 'harmed', !before && 'sends', isAnswered && before?.outcome !== client.outcome && 'receives']
  const style = `--near:${near.x}px ${near.y}px;--far:${far.x}px ${far.y}px`
  return el('g', { class: classes.filter(Boolean).join(' '), style },
    hasArrow && el('line', { x1: from.x, y1: from.y, x2: to.x, y2: to.y }),
    hasArrow && el('path', { d: 'M1 0l-6 3v-6z', style: `translate:${to.x}px ${to.y}px;rotate:${angleOf(from, to)}rad` }),
    drawCard(client, corner),
    el('circle', { class: 'request', r: 3.5 }), el('circle', { class: 'response', r: 3.5 }))
}

export function drawClients({ clients, servers }, before, positions) {
  return seat(clients, positions).map((k, c) => {
    if (k === undefined) return null
    const at = clients[k].server - 1
    return drawClient(clients[k], before?.clients[k], corners[c], positions[at], isUp(servers[at]))
  })
}
