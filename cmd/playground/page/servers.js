// This file draws the Logs pane: each server's term, role, log and moves at the current step. It is the
// simplest pane, and shows how the other panes are built.
import { decisionLine, isCompared, shownDecisions } from './decisions.js'
import { $, el, fill, termColor } from './dom.js'
import { serverMoves } from './moves.js'
import { isRecording, isShown, isUp, isViolated, play, stepBefore } from './play.js'
import { roleName } from './words.js'

const symbols = { leader: '◆', follower: '○', candidate: '◇', 'pre-candidate': '◇', down: '✕', wiped: '✕' }
// maxCells is the number of log entries that fit into a server's row at their full width.
const maxCells = 7
const maxNarrowCells = 12
// maxTypedCells is the longest typed log, with a new leader's no-op. A film shows such logs whole.
const maxTypedCells = 21

// foldedCount returns how many entries at the start of the logs are collapsed into one cell, to make
// long logs fit. An entry is collapsed only if every server has it, and every running server has
// committed it. Servers whose disks were wiped are ignored. Logs that would still be unreadable show only
// their last entries.
function foldedCount(servers) {
  const all = servers.filter((s) => s.role !== 'wiped')
  if (!isShown('internals')) return 0
  const longest = Math.max(...all.map((s) => s.log.length))
  if (play.film.steps[0].cmd.includes('bare-logs') && longest <= maxTypedCells) return 0
  const isCommon = (k) => all.every((s) => s.log[k]?.t === all[0].log[k]?.t && (s.role === 'down' || k < s.commit))
  let count = Math.max(0, longest - maxNarrowCells)
  while (count < longest - maxCells + 1 && isCommon(count)) count++
  return count > 1 ? count : 0
}

// status returns the CSS classes of the log entry at position k. The entry is "durable" if it is on
// disk, and "volatile" otherwise. It may also be "committed".
function status(server, k) {
  const entry = server?.log[k]
  if (!entry) return ''
  const isCommitted = k < server.commit && isShown('committed')
  return `${server.disk.log[k] === entry.t ? 'durable' : 'volatile'} ${isCommitted ? 'committed' : ''}`
}

const shortText = ({ c: text = '' }) => ({ members: 'config', open: 'session', '': 'no-op' })[text] ?? text.replace(/.*@.*/, '')

// cell draws the log entry at position k, and highlights it if it has changed. The argument "before" is
// the server's state before the step, or undefined.
function cell(server, before, k) {
  const { t: term, c: text = '', retry } = server.log[k]
  if (['members', ''].includes(text) && !isShown('internals')) return null
  const now = status(server, k)
  const isNew = before && (status(before, k) !== now || before.log[k].t !== term)
  const short = shortText(server.log[k])
  // The state machine skips a committed retry, unless its failure to do so is the violation.
  const isSkipped = retry && k < server.commit && !isViolated()
  const title = `entry ${k + 1} of term ${term}: ${retry ? 'a retry of ' : ''}${short}; ${now.includes('volatile') ? 'only in memory' : 'on disk'}`
  return el('li', { class: `cell ${now} ${isNew ? 'new' : ''}`, style: `--term:${termColor(term)}`, title: isShown('internals') && title },
    isShown('terms') && el('small', {}, el('span', {}, 'term '), term),
    el('b', {}, isSkipped ? el('s', {}, short) : short),
    now.includes('committed') && el('span', { class: 'fill', role: 'img', 'aria-label': 'committed' }))
}

// slot draws position k of a log: its index, its entry, the entry that the step has deleted there, and the leader's
// marks. The index is visible only in the first row that has this position.
function slot(server, was, k, { servers, decisions, progress }) {
  const entry = server.log[k]
  if (!isShown('internals')) return entry && cell(server, was, k)
  // The outlines of a decision replace the highlights of changes.
  const item = entry ? cell(server, decisions.length > 0 ? undefined : was, k) : el('li', { class: 'cell empty' })
  const outline = (term) => isCompared(decisions, { server: server.name, index: k + 1, term })
  item.classList.toggle('compared', outline(entry?.t ?? 0))
  const hasRuler = server === servers.find((s) => s.role !== 'wiped' && k >= (s.snapshot ?? 0))
  item.prepend(el('i', { class: !hasRuler && 'repeated', 'aria-hidden': !entry && 'true' }, k + 1))
  const old = play.mode !== 'running' && was?.log[k]
  if (old && old.t !== entry?.t) {
    const attributes = { class: outline(old.t) && 'compared', style: `--term:${termColor(old.t)}` }
    item.append(el('del', attributes, `term ${old.t} ${shortText(old)}`))
  }
  if (k < progress?.match) item.append(el('u', { class: 'match' }))
  if (k + 1 === progress?.next) item.append(el('u', { class: 'next' }))
  return item
}

// prefixCell stands for the entries at the start of a log that are in a snapshot, or that are collapsed.
function prefixCell(server, folded, decisions) {
  const { name, snapshot = 0, log } = server
  const isInside = (e) => e.server === name && e.index <= Math.max(snapshot, folded)
  const outline = decisions.some((d) => d.entries.some(isInside)) ? ' compared' : ''
  if (snapshot > 0 && snapshot >= folded) {
    // It is as wide as the cells that it replaces, so that the logs stay aligned.
    const cells = snapshot - Math.max(folded - 1, 0)
    return el('li', { class: `cell snapshot${outline}`, style: `--cells:${cells}` }, el('i', {}, `1–${snapshot}`), el('span', {}, 'snapshot'))
  }
  const last = Math.min(folded, log.length)
  return last > 0 && el('li', { class: `cell fold ${status(server, last - 1)}${outline}`, title: `entries 1 to ${last}` }, el('i', {}, `≤${last}`), '…')
}

// topicsOf says which details matter in a film. The pane omits the others.
function topicsOf({ film: { steps }, at, mode }) {
  const hasRule = (...rules) => steps.some((step) => step.events.some((e) => rules.includes(e.rule)))
  const hasCommand = (...names) => steps.some((step) => names.includes(step.cmd.split(' ')[0]))
  return {
    applied: hasCommand('set') && isShown('applied'),
    voters: hasCommand('add', 'remove'),
    indexes: mode === 'manual' && hasRule('Leaders 3 failure', 'snapshot sent') && isShown('indexes'),
    // With a changed rule, a vote can matter even after the term has a leader.
    lateVotes: isRecording() && steps[at].way.some((message) => message.label.startsWith('RequestVote')),
  }
}

// describeVotes leaves out the quorum in the first lessons, which ask the reader for it.
function describeVotes(votes, quorum) {
  if (isShown('internals')) return `has ${votes} of\u00a0${quorum} needed votes`
  return votes === 1 ? 'has 1 vote' : `has ${votes} votes`
}

// describeDisk says how a server's term and vote differ from its disk. Only a changed rule can put the disk ahead.
function describeDisk(disk, term, vote) {
  if (disk.term > term) return `its disk has term ${disk.term}`
  return (disk.term !== term || disk.vote !== vote) && 'not yet on disk'
}

function remarks({ role, term, vote, votes = 0, quorum, voters, slow, disk }, servers, topics) {
  const inTerm = servers.filter((s) => s.term === term)
  const leader = inTerm.find((s) => s.role === 'leader')
  const isElecting = !leader && inTerm.some((s) => s.role === 'candidate')
  return [
    role.endsWith('candidate') && describeVotes(votes, quorum),
    role === 'follower' && vote && (isElecting || topics.lateVotes) && `voted for ${vote}`,
    describeDisk(disk, term, vote),
    slow && 'slow disk',
    topics.voters && voters && `voters: ${voters.join(' ')}`,
  ].filter(Boolean).join(' · ')
}

function stateMachine(server) {
  if (!isUp(server)) return el('p', { class: 'applied' }) // It keeps the logs aligned.
  const text = server.applied?.join(' ') ?? 'empty'
  return el('p', { class: 'applied', title: `its state machine: ${text}` }, el('small', {}, 'store'), text)
}

function band(server, k, { before, servers, folded, slots, topics, decisions, leader, nextCommand }) {
  const { name, role, term, standing, snapshot = 0 } = server
  const was = before?.servers[k]
  const isNew = was && (was.term !== term || was.role !== role)
  const symbol = roleName(server) === standing ? '⊘' : symbols[role]
  const progress = leader?.peers?.find((peer) => peer.name === name)
  const marks = progress && `nextIndex ${progress.next}, matchIndex ${progress.match}`
  const positions = [...Array(slots).keys()].slice(Math.max(folded, snapshot))
  const entries = [prefixCell(server, folded, decisions), positions.map((i) => slot(server, was, i, { servers, decisions, progress }))]
  const remark = remarks(server, servers, topics)
  return el('article', { class: `band ${role}`, 'data-server': name, 'data-standing': standing },
    el('h3', {}, name,
      isShown('terms') && el('span', { class: isNew ? 'term new' : 'term', style: `--term:${termColor(term)}` }, `term ${term}`),
      (isShown('roles') || !isUp(server)) && el('span', { class: 'role' }, `${symbol} ${roleName(server)}`),
      el('span', { class: 'remark', title: remark }, remark)),
    el('div', { class: 'storage' },
      role === 'wiped' ? el('p', { class: 'log bad' }, 'Its log is gone.') : el('ol', { class: 'log', title: marks }, entries),
      topics.applied && stateMachine(server)),
    serverMoves(k + 1, nextCommand),
    decisionLine(decisions, server))
}

// drawServers draws the pane. It highlights the terms and entries that have changed in the narrated
// step (see narratedStep in play.js), or in the quiet steps since then.
export function drawServers(nextCommand) {
  const { servers } = play.film.steps[play.at]
  const folded = foldedCount(servers)
  const before = stepBefore()
  const topics = topicsOf(play)
  const decisions = shownDecisions()
  // Of several leaders, only the latest has its marks on the logs.
  const [leader] = servers.filter((s) => topics.indexes && s.role === 'leader').sort((a, b) => b.term - a.term)
  const lengths = [...servers, ...before?.servers ?? []].map((s) => s.log.length)
  const slots = Math.max(...lengths, ...leader?.peers?.map((peer) => peer.next) ?? [])
  fill('servers', servers.map((server, k) => band(server, k, { before, servers, folded, slots, topics, decisions, leader, nextCommand })))
  fill('marks', leader && [`${leader.name}’s `, el('u', { class: 'match' }), ' matchIndex ', el('u', { class: 'next' }), ' nextIndex'])
  $('now').style.setProperty('--leader', termColor(leader?.term ?? 0))
  $('servers').style.setProperty('--longest', slots - Math.max(folded - 1, 0))
}
