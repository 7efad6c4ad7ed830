// This file draws the inspector, which shows a message's fields or a server's state under the names of the paper's
// Figure 2. The Go code lists a message's fields (see tests/sim/stagefields.go).
import { $, el, fill } from './dom.js'
import { nameOf } from './messages.js'
import { isRecording, isUp, isViolated, play } from './play.js'
import { roleName } from './words.js'

// maxEntries limits the entries that log[] lists, because a long run would push the picture away.
const maxEntries = 12

// inspector draws a title, the buttons for moves, and a row for each field. The argument subject is the data-of
// of the element that has opened the inspector. That element gets the keyboard's focus back.
function inspector({ title, subject, moves, fields }) {
  const close = el('button', { 'data-inspect': '', 'data-of': subject, title: 'close (Escape)' }, 'close')
  const row = ({ name, value, meaning }) => el('tr', {}, el('th', {}, name), el('td', {}, value), el('td', {}, meaning))
  return el('div', { id: 'inspector' }, el('p', {}, el('b', {}, title), moves, close), el('table', {}, fields.map(row)))
}

export function messageInspector(message) {
  const { which, fields } = message
  const move = (name, label) => el('button', { 'data-cmd': `${name} ${which}`, disabled: isViolated(), 'data-of': which }, label)
  const moves = !isRecording() && [move('deliver', 'deliver'), move('drop', 'drop'), move('repeat', 'deliver a copy')]
  return inspector({ title: nameOf(message), subject: which, moves, fields })
}

const field = (name, value, meaning) => ({ name, value, meaning })

// logField leaves out the entries that a snapshot has replaced. The film has them, but the server does not.
function logField({ log, snapshot = 0 }) {
  const entries = log.map((entry, k) => `${k + 1}@${entry.t}`)
  const kept = entries.slice(snapshot)
  const listed = kept.length > maxEntries ? ['…', ...kept.slice(-maxEntries)] : kept
  const meaning = snapshot > 0 ? `its entries after its snapshot, which ends at ${entries[snapshot - 1]}` : 'its entries, each as index@term'
  return field('log[]', `[${listed.join(', ')}]`, meaning)
}

function persistentFields(server) {
  const { term, vote, log, disk } = server
  const isLogOnDisk = log.length === disk.log.length && log.every((entry, k) => entry.t === disk.log[k])
  const persistent = (row, isOnDisk) => ({ ...row, meaning: `${row.meaning} (${isOnDisk ? 'on disk' : 'differs from its disk'})` })
  return [
    persistent(field('currentTerm', term, 'the latest term that it knows'), term === disk.term),
    persistent(field('votedFor', vote ?? 'null', 'who has its vote in that term'), vote === disk.vote),
    persistent(logField(server), isLogOnDisk),
  ]
}

function volatileFields(server) {
  if (!isUp(server)) return ['commitIndex', 'lastApplied'].map((name) => field(name, 'lost', 'it was only in memory'))
  return [
    field('commitIndex', server.commit, 'the last entry that it knows to be committed'),
    field('lastApplied', server.lastApplied ?? 0, 'the last entry that it has applied'),
  ]
}

function leaderFields({ role, peers = [] }) {
  if (role !== 'leader') return []
  // The space after a colon does not break, so that a number stays beside its server.
  const list = (key) => `[${peers.map((peer) => `${peer.name}:\u00a0${peer[key]}`).join(', ')}]`
  return [
    field('nextIndex[]', list('next'), 'the next entry to send to each follower'),
    field('matchIndex[]', list('match'), 'the last entry known to match on each follower'),
  ]
}

function serverInspector(server) {
  const { name, role } = server
  const subject = `state of ${name}`
  if (role === 'wiped') return inspector({ title: `${name} has lost its disk, and all its state`, subject, fields: [] })
  const fields = [...persistentFields(server), ...volatileFields(server), ...leaderFields(server)]
  return inspector({ title: `State of ${name} (${roleName(server)})`, subject, fields })
}

// drawServerInspector has a pane of its own, because the user reads the narration while the state follows the steps.
export function drawServerInspector() {
  const server = play.film.steps[play.at].servers.find(({ name }) => name === play.inspected)
  $('state').hidden = !server
  fill('state', server && serverInspector(server))
}
