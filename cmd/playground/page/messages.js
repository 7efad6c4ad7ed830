// This file draws the messages in the picture.
import { el, termColor } from './dom.js'
import { angleOf, between, distance, serverRadius } from './geometry.js'
import { isCrowded, isShown, isUp, play } from './play.js'
import { packetName } from './words.js'

const isHeartbeat = (message) => message.label.startsWith('Heartbeat')
const sharesLink = (a, b) => a.from === b.from && a.to === b.to
export const nameOf = ({ label, from, to }) => `${label} from n${from} to n${to}`

// packet draws a message that has covered a share of its link, as a drop that points at its receiver.
// Messages keep to the right, so that those in opposite directions do not meet.
function packet(message, word, share, positions, attributes) {
  const [from, to] = [positions[message.from - 1], positions[message.to - 1]]
  const margin = Math.min((serverRadius + 5) / distance(from, to), 0.32)
  const { x, y } = between(from, to, margin + share * (1 - 2 * margin))
  const angle = angleOf(from, to)
  const right = { x: -Math.sin(angle), y: Math.cos(angle) }
  const classes = ['packet', message.label.endsWith('Reply') && 'reply', isHeartbeat(message) && 'heartbeat', message.stale && 'stale', attributes.class]
  const place = `translate(${x + 3 * right.x} ${y + 3 * right.y})`
  return el('g', { ...attributes, class: classes.filter(Boolean).join(' '), transform: place, style: `--term:${termColor(message.term || 1)}` },
    el('circle', { r: 7 }),
    el('path', { d: 'M5 0L0 3A3 3 0 1 1 0-3Z', style: `rotate:${angle}rad` }),
    el('text', { x: (6 + 1.6 * word.length) * right.x, y: 7.5 * right.y + 2 }, word))
}

// shareOf returns how much of its link a message has covered. Without a clock, the messages on a link
// stand in line, with the oldest in front.
function shareOf(message, inFlight, phase, isArriving) {
  const [now, next] = message.travel
  if (play.mode !== 'manual') return Math.min(now + (next - now) * phase, 1)
  const line = inFlight.filter((other) => sharesLink(other, message))
  // In a large cluster, the replies to one server would cover each other at the ends of their links.
  const gap = isCrowded() && message.label.endsWith('Reply') ? 1.5 : 0.1
  const share = (line.length - line.indexOf(message)) / (line.length + gap)
  const start = play.at >= play.waves?.at ? share * 0.4 : share // The messages of a later wave start near their senders.
  return isArriving ? start + (1 - start) * phase : start
}

// drawMessages draws the messages in flight. The argument phase is the fraction of a tick or a wave that has passed,
// and expected holds the IDs of the messages that Next would deliver.
export function drawMessages(inFlight, positions, phase, expected) {
  // With a clock, a heartbeat would cover a message that travels beside it.
  const isCovered = (m) => play.mode !== 'manual' && isHeartbeat(m) && inFlight.some((other) => !isHeartbeat(other) && sharesLink(other, m))
  const wordOf = (m) => packetName(m, isCrowded() || !isShown('internals'))
  const explained = inFlight.filter((m) => isShown('internals') || wordOf(m) !== 'no-op')
  return explained.filter((m) => !isCovered(m)).map((m) => packet(m, wordOf(m), shareOf(m, explained, phase, expected.has(m.id)), positions, {
    class: (m.id === play.inspected && 'inspected') || (expected.has(m.id) && 'expected'),
    role: 'button', tabindex: play.mode !== 'running' && 0, 'aria-label': nameOf(m), 'data-inspect': m.id, 'data-of': m.which,
  }))
}

// drawHalo draws the invisible area in which a finger hits a message. The area lies above the links, so that a near miss cuts
// no link, and below everything else.
export function drawHalo(drawnPacket) {
  return el('circle', { class: 'halo', r: 15, transform: drawnPacket.getAttribute('transform'), 'data-inspect': drawnPacket.dataset.inspect })
}

// drawLosses draws, for each link, the first message that was lost in a step. A message for a server
// that is down is drawn near that server, where the replies to its sender do not cover it.
export function drawLosses({ events, servers }, positions) {
  const lost = events.filter((e) => e.k === 'lost' && servers[e.to - 1] && positions[e.to - 1]).map((e) => ({ ...e, from: e.at }))
  const first = lost.filter((m) => m === lost.find((other) => sharesLink(other, m)))
  const share = (m) => (isUp(servers[m.to - 1]) ? 0.1 : 0.7)
  return first.map((m) => packet(m, isHeartbeat(m) ? '♥ lost' : 'lost', share(m), positions, { class: 'lost' }))
}
