// This file draws the Servers pane: each server's term, role and log at the current step. It is the
// simplest pane, and shows how the other panes are built.
import { $, el, fill, termColor } from './dom.js'
import { narratedStep } from './play.js'

const symbols = { leader: '◆', follower: '○', candidate: '◇', 'pre-candidate': '◇', down: '✕', wiped: '✕' }
// maxCells is the number of log entries that fit into a server's row at their full width.
const maxCells = 7

// foldedCount returns how many entries at the start of the logs are collapsed into one cell, to make
// long logs fit. An entry is collapsed only if every server has it, and every running server has
// committed it. Servers whose disks were wiped are ignored.
function foldedCount(servers) {
  const all = servers.filter((s) => s.role !== 'wiped')
  const longest = Math.max(...all.map((s) => s.log.length))
  const isCommon = (k) => all.every((s) => s.log[k]?.t === all[0].log[k]?.t && (s.role === 'down' || k < s.commit))
  let count = 0
  while (count < longest - maxCells + 1 && isCommon(count)) count++
  return count > 1 ? count : 0
}

// status returns the CSS classes of the log entry at position k. The entry is "durable" if it is on
// disk, and "volatile" otherwise. It may also be "committed".
function status(server, k) {
  const entry = server?.log[k]
  if (!entry) return ''
  return `${server.disk.log[k] === entry.t ? 'durable' : 'volatile'} ${k < server.commit ? 'committed' : ''}`
}

// cell draws the log entry at position k, and highlights it if it has changed. The argument "before" is
// the server's state before the step, or undefined.
function cell(server, before, k) {
  const { t: term, c: text = '' } = server.log[k]
  const now = status(server, k)
  const isNew = before && (status(before, k) !== now || before.log[k].t !== term)
  const short = { members: 'config', '': 'no-op' }[text] ?? text.replace(/.*@.*/, '')
  const title = `entry ${k + 1} of term ${term}: ${short}; ${now.includes('volatile') ? 'only in memory' : 'on disk'}`
  return el('li', { class: `cell ${now} ${isNew ? 'new' : ''}`, style: `--term:${termColor(term)}`, title },
    el('i', {}, k + 1), el('b', {}, term), el('small', {}, short))
}

function remarks({ role, term, vote, votes = 0, quorum, slow, disk }, hasLeader) {
  return [
    role.endsWith('candidate') && `votes: ${votes}, quorum: ${quorum}`,
    role === 'follower' && vote && !hasLeader && `voted for ${vote}`,
    (disk.term !== term || disk.vote !== vote) && 'not yet on disk',
    slow && 'slow disk',
  ].filter(Boolean).join(' · ')
}

function band(server, k, { before, leaders, folded }) {
  const { name, role, term, log } = server
  const was = before?.servers[k]
  const isNew = was && (was.term !== term || was.role !== role)
  const fold = el('li', { class: 'cell committed fold', title: `entries 1 to ${folded}: committed, and the same everywhere` },
    el('i', {}, 1), `–${folded}`)
  return el('article', { class: `band ${role}`, 'data-server': name, style: `order:${k + 10}` },
    el('h3', {}, name,
      el('span', { class: isNew ? 'term new' : 'term', style: `--term:${termColor(term)}` }, `term ${term}`),
      el('span', { class: 'role' }, `${symbols[role] ?? ''} ${role}`),
      el('span', { class: 'remark' }, remarks(server, leaders.some((s) => s.term === term)))),
    el('ol', { class: 'log' }, folded > 0 && fold, log.slice(folded).map((_, i) => cell(server, was, i + folded))))
}

// drawServers draws the pane. It highlights the terms and entries that have changed in the narrated
// step (see narratedStep in play.js), or in the quiet steps since then.
export function drawServers({ film, at }) {
  const { servers } = film.steps[at]
  const folded = foldedCount(servers)
  const leaders = servers.filter((s) => s.role === 'leader')
  const before = film.steps[narratedStep() - 1]
  fill('servers', servers.map((server, k) => band(server, k, { before, leaders, folded })))
  $('servers').classList.toggle('narrow', Math.max(...servers.map((s) => s.log.length)) - folded > maxCells)
}
