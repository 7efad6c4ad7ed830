// Now: each server with its log.
import { $, colour, el, fill } from './dom.js'
import { told } from './play.js'

const symbols = { leader: '◆', follower: '○', candidate: '◇', 'pre-candidate': '◇', down: '✕', wiped: '✕' }
const mostCells = 7

// folded is how many entries at the beginning all servers have committed, if the logs are too long to show.
function folded(servers) {
  const all = servers.filter((s) => s.role !== 'wiped')
  const longest = Math.max(...all.map((s) => s.log.length))
  const isCommon = (k) => all.every((s) => s.log[k]?.t === all[0].log[k]?.t && (s.role === 'down' || k < s.commit))
  let count = 0
  while (count < longest - mostCells + 1 && isCommon(count)) count++
  return count > 1 ? count : 0
}

// status is where an entry is: only in memory, on the disk, or committed.
function status(server, k) {
  const entry = server?.log[k]
  if (!entry) return ''
  return `${server.disk.log[k] === entry.t ? 'durable' : 'volatile'} ${k < server.commit ? 'committed' : ''}`
}

function cell(server, before, k) {
  const { t: term, c: text = '' } = server.log[k]
  const now = status(server, k)
  const isNew = before && (status(before, k) !== now || before.log[k].t !== term)
  const short = { members: 'config', '': 'no-op' }[text] ?? text.replace(/.*@.*/, '')
  const title = `entry ${k + 1} of term ${term}: ${short}; ${now.includes('volatile') ? 'only in memory' : 'on disk'}`
  return el('li', { class: `cell ${now} ${isNew ? 'new' : ''}`, style: `--term:${colour(term)}`, title },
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

function band(server, k, { before, leaders, skip }) {
  const { name, role, term, log } = server
  const was = before?.servers[k]
  const isNew = was && (was.term !== term || was.role !== role)
  const fold = el('li', { class: 'cell committed fold', title: `entries 1 to ${skip}: committed, and the same everywhere` },
    el('i', {}, 1), `–${skip}`)
  return el('article', { class: `band ${role}`, 'data-server': name, style: `order:${k + 10}` },
    el('h3', {}, name,
      el('span', { class: isNew ? 'term new' : 'term', style: `--term:${colour(term)}` }, `term ${term}`),
      el('span', { class: 'role' }, `${symbols[role] ?? ''} ${role}`),
      el('span', { class: 'remark' }, remarks(server, leaders.some((s) => s.term === term)))),
    el('ol', { class: 'log' }, skip > 0 && fold, log.slice(skip).map((_, i) => cell(server, was, i + skip))))
}

// drawServers marks what the last step has changed.
export function drawServers({ film, at }) {
  const { servers } = film.steps[at]
  const skip = folded(servers)
  const leaders = servers.filter((s) => s.role === 'leader')
  const before = film.steps[told() - 1]
  fill('servers', servers.map((server, k) => band(server, k, { before, leaders, skip })))
  $('servers').classList.toggle('narrow', Math.max(...servers.map((s) => s.log.length)) - skip > mostCells)
}
