// This file draws the Actions pane. Each server has buttons for its moves, such as a timeout or a crash.
// It also has one row for each type of message that is in flight to it. A row consists of chips: a chip is
// the pair of buttons that deliver or drop one message.
import { el, fill } from './dom.js'
import { isViolated } from './play.js'
import { inWords, kindName, rich } from './words.js'

const heartbeatsLast = (a, b) => a.startsWith('Heartbeat') - b.startsWith('Heartbeat')

// assignRows returns, for each server, the type of message in each of its rows, or null for an empty
// row. A type keeps its row while any message of that type is in flight to the server, so that
// delivering a message does not move the other buttons. The rows therefore depend on all earlier steps.
function assignRows({ film, at }) {
  const rowsByServer = []
  for (const { servers, way: inFlight } of film.steps.slice(0, at + 1)) {
    servers.forEach((_, k) => {
      const labels = new Set(inFlight.filter((m) => m.to === k + 1).map((m) => m.label).sort(heartbeatsLast))
      const rows = (rowsByServer[k] ?? []).map((label) => (labels.has(label) ? label : null))
      for (const label of labels) {
        if (rows.includes(label)) continue
        const free = rows.indexOf(null)
        rows[free < 0 ? rows.length : free] = label
      }
      while (rows.length && !rows.at(-1)) rows.pop()
      rowsByServer[k] = rows
    })
  }
  return rowsByServer
}

// hasChip reports whether a message gets a chip, which is a pair of deliver and drop buttons. A row has
// room for one chip per sender. Among a sender's messages of one type, the highest term wins, and then
// the oldest message. The other messages are listed in the receiver's "⋯" menu.
function hasChip(message, incoming) {
  const rivals = incoming.filter((m) => m.label === message.label && m.from === message.from)
  return !rivals.some((m) => m.term > message.term || (m.term === message.term && m.id < message.id))
}

// detail shortens a message's text to the part that helps the user choose which message to deliver.
function detail({ label, text, term }) {
  if (label.startsWith('Heartbeat')) return ''
  if (label === 'RequestVote' || label === 'PreVote') return `term ${term}`
  if (label === 'InstallSnapshot') return `up to entry ${text.match(/through (\d+)/)[1]}`
  const brief = text.replace(/term \d+,? ?|prev \d+@\d+,? ?|,? ?commit \d+|entries /g, '')
  return brief.replace(/(\d+)\.\.(\d+)@\d+/g, 'entries $1–$2').replace('success up to', 'has entry').replace(/: conflict.*/, '')
}

// chip returns a pair of buttons: one delivers the message, and the other drops it. Each sender has a
// fixed column. The set expected holds the IDs of the messages that the Next button would deliver.
function chip(message, expected) {
  const { id, from, to, label, text, which } = message
  const what = `${label} from n${from}`
  const common = { disabled: isViolated(), 'data-of': `n${to}` }
  return el('span', { class: 'chip', style: `grid-column:${from > to ? from - 1 : from}` },
    el('button', { ...common, class: expected.has(id) && 'expected', 'data-message': id, 'data-cmd': `deliver ${which}`,
      title: `${what}: ${text}`, 'aria-label': `deliver ${what}` }, `n${from}`),
    el('button', { ...common, class: 'lose', 'data-cmd': `drop ${which}`, title: `drop ${what}` }, '✕'))
}

// row returns the row for the messages of one type. The row has room for only one summary, such as
// "term 2", so it shows a summary only if all the messages have the same one. Otherwise it names
// the servers that have refused.
function row(messages, serverCount, expected) {
  if (!messages.length) return el('div', { class: 'row' })
  const details = new Set(messages.map(detail))
  const refusers = messages.filter((m) => m.text.includes('refused')).map((m) => `n${m.from}`).join(', ')
  const summary = details.size === 1 ? [...details][0] : refusers && `${refusers} refused`
  const detailed = el('span', { class: 'detail' },
    summary && ['(', rich(summary), ')'], el('span', { class: 'from' }, ' from'))
  const { label } = messages[0]
  return el('div', { class: label.startsWith('Heartbeat') ? 'row quiet' : 'row' },
    el('span', { class: 'kind' }, kindName(label), detailed),
    el('span', { class: 'chips', style: `--places:${serverCount - 1}` }, messages.map((m) => chip(m, expected))))
}

// columns gives each frequent command a fixed column. Commands that share a column are never offered together.
const columns = { timeout: 1, heartbeat: 1, start: 1, crash: 2, cut: 3, set: 4 }

// moveButtons returns the buttons for a server's moves. Moves without a column go into the "⋯" menu.
function moveButtons(moves, nextCommand, server) {
  const column = ({ cmd, rare }) => !rare && columns[cmd.split(' ')[0]]
  const button = (move) => el('button', {
    class: move.cmd === nextCommand && 'expected', 'data-cmd': move.cmd, 'data-of': server,
    style: column(move) && `grid-column:${column(move)}`,
  }, move.label)
  const inMenu = moves.filter((move) => !column(move))
  return el('div', { class: 'actions' }, moves.filter(column).map(button),
    inMenu.length > 0 && el('details', {},
      el('summary', { 'aria-label': 'more', title: 'more' }, '⋯'), el('div', {}, inMenu.map(button))))
}

// messageMoves returns the entries of a server's "⋯" menu that act on its incoming messages. Every
// message gets an entry that duplicates it. A message without a chip also gets an entry that delivers
// it.
function messageMoves(incoming) {
  const describe = (m) => `${kindName(m.label)} of term ${m.term} from n${m.from}`
  return incoming.flatMap((m) => [
    !hasChip(m, incoming) && { cmd: `deliver ${m.which}`, label: describe(m) },
    { cmd: `repeat ${m.which}`, label: `${describe(m)}, twice` },
  ]).filter(Boolean)
}

// drawMoves draws the pane, and highlights the buttons that do what the Next button would do.
export function drawMoves(play, { messages: expected, command }) {
  const { servers, way: inFlight, moves } = play.film.steps[play.at]
  const rows = assignRows(play)
  fill('moves', servers.map(({ name }, k) => {
    const incoming = inFlight.filter((m) => m.to === k + 1)
    const withChip = incoming.filter((m) => hasChip(m, incoming))
    const serverMoves = moves.filter((m) => m.at === k + 1)
    if (!isViolated()) serverMoves.push(...messageMoves(incoming))
    return el('div', { class: 'band', role: 'group', 'aria-label': name, 'data-server': name, style: `order:${k + 10}` },
      moveButtons(serverMoves, command, name),
      el('div', { class: 'rows' },
        rows[k].map((label) => row(withChip.filter((m) => m.label === label), servers.length, expected))))
  }))
  const common = { deliver: 'deliver all', settle: 'until idle', reconnect: 'reconnect' }
  fill('common', Object.entries(common).map(([cmd, label]) => el('button', {
    'data-cmd': cmd, title: inWords(cmd), class: cmd === command && 'expected', disabled: !moves.some((m) => m.cmd === cmd),
  }, label)))
}
