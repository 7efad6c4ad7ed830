// What may happen next: the messages under way, as buttons at their receiver, and what a server can do.
import { el, fill } from './dom.js'
import { isBroken } from './play.js'
import { inWords, kindName, rich } from './words.js'

const heartbeatsLast = (a, b) => a.startsWith('Heartbeat') - b.startsWith('Heartbeat')

// places gives each kind of message a row at its receiver, which it keeps as long as such messages are
// under way. So no button moves when another is pressed.
function places({ film, at }) {
  const rows = []
  for (const { servers, way } of film.steps.slice(0, at + 1)) {
    servers.forEach((_, k) => {
      const kinds = new Set(way.filter((m) => m.to === k + 1).map((m) => m.label).sort(heartbeatsLast))
      const row = (rows[k] ?? []).map((kind) => (kinds.has(kind) ? kind : null))
      for (const kind of kinds) {
        if (row.includes(kind)) continue
        const free = row.indexOf(null)
        row[free < 0 ? row.length : free] = kind
      }
      while (row.length && !row.at(-1)) row.pop()
      rows[k] = row
    })
  }
  return rows
}

// isFirst reports whether a message has the button of its kind and sender: the first one of the latest term.
// The others are in the menu.
function isFirst(message, _, all) {
  return !all.some((m) => m.label === message.label && m.from === message.from
    && (m.term > message.term || (m.term === message.term && m.id < message.id)))
}

// detail is the part of a message that matters for a choice.
function detail({ label, text, term }) {
  if (label.startsWith('Heartbeat')) return ''
  if (label === 'RequestVote' || label === 'PreVote') return `term ${term}`
  return text.replace(/term \d+,? ?|prev \d+@\d+,? ?|,? ?commit \d+|entries /g, '').replace('success', 'ack')
}

// chip delivers or loses a message. It has a fixed place for each sender.
function chip(message, expected) {
  const { id, from, to, label, text, which } = message
  const what = `${label} from n${from}`
  const common = { disabled: isBroken(), 'data-of': `n${to}` }
  return el('span', { class: 'chip', style: `grid-column:${from > to ? from - 1 : from}` },
    el('button', { ...common, class: expected.has(id) && 'expected', 'data-message': id, 'data-cmd': `deliver ${which}`,
      title: `${what}: ${text}`, 'aria-label': `deliver ${what}` }, `n${from}`),
    el('button', { ...common, class: 'lose', 'data-cmd': `drop ${which}`, title: `drop ${what}` }, '✕'))
}

// row has the messages of one kind.
function row(messages, count, expected) {
  if (!messages.length) return el('div', { class: 'row' })
  const details = new Set(messages.map(detail))
  const detailed = el('span', { class: 'detail' },
    details.size === 1 && rich([...details][0]), el('span', { class: 'from' }, ' from'))
  const { label } = messages[0]
  return el('div', { class: label.startsWith('Heartbeat') ? 'row quiet' : 'row' },
    el('span', { class: 'kind' }, kindName(label), detailed),
    el('span', { class: 'chips', style: `--places:${count - 1}` }, messages.map((m) => chip(m, expected))))
}

const slots = { timeout: 1, heartbeat: 1, start: 1, crash: 2, cut: 3, set: 4 }

function actions(moves, expected, server) {
  const slot = ({ cmd, rare }) => !rare && slots[cmd.split(' ')[0]]
  const button = (move) => el('button', {
    class: move.cmd === expected && 'expected', 'data-cmd': move.cmd, 'data-of': server,
    style: slot(move) && `grid-column:${slot(move)}`,
  }, move.label)
  const others = moves.filter((move) => !slot(move))
  return el('div', { class: 'actions' }, moves.filter(slot).map(button),
    others.length > 0 && el('details', {},
      el('summary', { 'aria-label': 'more', title: 'more' }, '⋯'), el('div', {}, others.map(button))))
}

// menu has what is seldom done with messages.
function menu(messages) {
  const words = (m) => `${kindName(m.label)} of term ${m.term} from n${m.from}`
  return messages.flatMap((m, k) => [
    !isFirst(m, k, messages) && { cmd: `deliver ${m.which}`, label: words(m) },
    { cmd: `repeat ${m.which}`, label: `${words(m)}, twice` },
  ]).filter(Boolean)
}

export function drawMoves(play, { messages: expected, command }) {
  const { servers, way, moves } = play.film.steps[play.at]
  const rows = places(play)
  fill('moves', servers.map(({ name }, k) => {
    const mine = way.filter((m) => m.to === k + 1)
    const first = mine.filter(isFirst)
    return el('div', { class: 'band', role: 'group', 'aria-label': name, 'data-server': name, style: `order:${k + 10}` },
      actions([...moves.filter((m) => m.at === k + 1), ...(isBroken() ? [] : menu(mine))], command, name),
      el('div', { class: 'rows' },
        rows[k].map((kind) => row(first.filter((m) => m.label === kind), servers.length, expected))))
  }))
  const common = { deliver: 'deliver all', settle: 'until idle', reconnect: 'reconnect' }
  fill('common', Object.entries(common).map(([cmd, label]) => el('button', {
    'data-cmd': cmd, title: inWords(cmd), class: cmd === command && 'expected', disabled: !moves.some((m) => m.cmd === cmd),
  }, label)))
}
