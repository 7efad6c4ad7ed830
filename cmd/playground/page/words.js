// This file turns commands and events into the English that the user reads.
import { el, termColor } from './dom.js'

const kinds = { RequestVoteReply: 'vote', PreVoteReply: 'pre-vote', AppendEntriesReply: 'reply' }

// kindName returns a name for a message type that is short enough for a button.
const kindName = (label) => kinds[label] ?? label.replace('Reply', ' reply')

const packetNames = {
  RequestVote: 'vote?', RequestVoteReply: 'yes', AppendEntries: 'entry', Heartbeat: '♥', HeartbeatReply: '',
  PreVote: 'pre-vote?', PreVoteReply: 'yes', InstallSnapshot: 'snapshot', InstallSnapshotReply: 'reply',
}

// packetName returns the words that travel with a message in the picture. Those of an AppendEntries
// request with a single entry are the entry itself.
export function packetName({ label, text, fields }, isBrief) {
  const valueOf = (field) => fields.find(({ name }) => name === field)?.value
  if (text.includes('refused')) return 'no'
  if (label === 'AppendEntriesReply') return isBrief ? 'ok' : `has entry ${valueOf('matchIndex')}`
  const entry = valueOf('entries[]')?.match(/^\[([^, ]+)\]$/)?.[1]
  return entry ?? packetNames[label] ?? kindName(label)
}

// roleName describes a server in a word or two. A follower that is no voter is named by its standing.
export function roleName({ role, standing }) {
  if (role === 'wiped') return 'dead disk'
  return (role === 'follower' && standing) || role
}

// describeSelection describes the messages that a command selects. For example, it turns
// "RequestVoteReply n2->n1 term=2" into "vote n2 → n1".
function describeSelection(which) {
  const words = which
    .replace(/[A-Z]\w+/, kindName)
    .replace(/ (term|with)=.*/, '')
    .replace(/(\S+)->$/, 'from $1')
    .replace(/(^| )->/, '$1to ')
    .replace('->', ' → ')
  return words || 'all messages'
}

// listed turns a list of names into "n1, n2 and n3".
export const listed = (names) => new Intl.ListFormat('en-GB').format(names)

function withVerb(who, singular, plural) {
  const names = who.match(/n\d+/g) ?? [who] // This leaves out options, such as "killed".
  return `${listed(names)} ${names.length > 1 ? plural : singular}`
}

function describeCut(who) {
  if (who.includes('->')) return `block the messages from ${who.replace('->', ' to ')}`
  const sides = who.includes('|') ? who.split('|') : who.split(/ (.*)/, 2)
  return `partition ${sides.map((side) => listed(side.trim().split(' '))).join(' from ')}`
}

// atServer turns "n1 x=1" into "x=1 at n1".
const atServer = (what) => what.replace(/^(\S+) (\S+).*/, '$2 at $1')

// sentences maps a command's name to a function that describes the command, given its arguments.
const sentences = {
  timeout: (who) => `election timeout at ${listed(who.split(' '))}`,
  heartbeat: (who) => `${who} sends heartbeats`,
  deliver: (which) => `deliver ${describeSelection(which)}`,
  repeat: (which) => `deliver and duplicate ${describeSelection(which)}`,
  lose: (which) => `drop ${describeSelection(which)}`,
  drop: (which) => `drop ${describeSelection(which)}, and the sender notices`,
  expire: () => 'lost requests time out',
  tick: (who) => who.replace(/(\S+) (\d+)/, (_, name, ticks) => `${ticks / 100} s pass for ${name}`),
  run: (ticks) => `${ticks / 100} s pass`,
  transfer: (who) => who.replace(/to (\S+) at (\S+)/, '$2 transfers leadership to $1'),
  settle: () => 'deliver messages until none are in flight',
  cut: describeCut,
  reconnect: (who) => who ? `reconnect ${who.replace(' ', ' with ')}` : 'heal the partition',
  crash: (who) => withVerb(who, 'crashes', 'crash'),
  wipe: (who) => `${who} is replaced by a server with an empty disk`,
  destroy: (who) => `the disk of ${who} dies`,
  cluster: () => 'start over with new servers',
  start: (who) => withVerb(who, 'restarts', 'restart'),
  slow: (who) => `${who}’s disk becomes slow`,
  fast: (who) => `${who}’s disk is fast again`,
  sync: (who) => `${who}’s disk syncs`,
  set: (what) => `a client writes ${atServer(what)}`,
  get: (what) => `a client reads ${atServer(what)}`,
}

// inWords describes a command. A command that is not in sentences is returned unchanged.
export function inWords(command) {
  const [name, ...rest] = command.split(' ')
  return sentences[name]?.(rest.join(' ')) ?? command
}

// rewordings spells out the phrases of transcripts that are too terse for a beginner.
const rewordings = [
  [/^does not vote for/, 'refuses to vote for'],
  [/durable are (term \d+) and the log up to/, 'its disk keeps $1 and the log up to entry'],
  [/appends its first entry/, 'begins its term with a no-op,'],
  [/goes back: next for (\S+) is/, 'lowers its nextIndex for $1 to'],
  [/, for reads at \d+/, ''],
  [/applies up to/, 'applies up to entry'],
]

// rich formats the text of a transcript as a list of strings and DOM elements. A log entry such as 3@2
// (index 3, term 2) becomes a badge in the color of its term. Words that a transcript emphasizes in
// capitals, such as WINS, become lowercase.
export function rich(text) {
  const plain = rewordings.reduce((result, [terse, clear]) => result.replace(terse, clear), text)
  const words = plain.replace(/\b[A-Z]{4,}\b/g, (word) => word.toLowerCase()).replace(/"(.*?)"/g, '“$1”')
  return words.split(/((?:entry )?\d+@\d+|`.+?`)/).map((part) => {
    if (/^`.+`$/.test(part)) return el('code', {}, part.slice(1, -1))
    const [, index, term] = part.match(/^\D*(\d+)@(\d+)$/) ?? []
    if (!index) return part
    const title = `entry ${index}, of term ${term}`
    return el('span', { class: 'entry-name', style: `--term:${termColor(+term)}`, title },
      `entry ${index}`, el('small', {}, `term ${term}`))
  })
}

// capitalize changes only the first letter. It suits an error, which may quote typed text or a compiler.
export const capitalize = (text) => text.replace(/^./, (first) => first.toUpperCase())

// sentence is like rich, but also capitalizes the text and ends it with a period. A leading server name
// such as n1 stays lowercase.
export function sentence(text) {
  const capitalized = text.replace(/^[a-z](?=[a-z ])/, (letter) => letter.toUpperCase())
  return rich(capitalized.replace(/\.?$/, '.'))
}

// subject returns a singular subject, because the text of an event is about one server. A note has its own.
function subject({ k, names }) {
  if (k === 'noted') return ''
  return names.length > 1 ? `each of ${listed(names)}` : names[0]
}

// mergedEvents returns the events of a step that are worth listing. Events with the same kind, text and
// account are merged into one event, whose field "who" is the subject of its text, such as "each of n2 and n3".
export function mergedEvents(step) {
  const all = []
  for (const event of step.events) {
    if (!['rule', 'crashed', 'started', 'noted'].includes(event.k)) continue
    const same = all.find((e) => e.text === event.text && e.account?.text === event.account?.text && e.k === event.k)
    const name = event.at ? `n${event.at}` : ''
    if (!same) all.push({ ...event, names: [name] })
    else if (!same.names.includes(name)) same.names.push(name)
  }
  return all.map((event) => ({ ...event, who: subject(event) }))
}

const ruleImportance = {
  'Leaders 4': 9, 'Candidates 2': 8, 'AppendEntries 3': 8, 'RequestVote 2 refused': 7, 'Candidates 1': 6, 'AppendEntries 2': 6,
  'InstallSnapshot 8': 6, 'RequestVote 2': 5, 'Leaders 2': 5, 'All Servers 2': 2, 'Followers 2': 2, 'new leader': 1,
  'All Servers 1': 0, 'latest configuration': 0,
}

// importance ranks an event for drawEvents. A higher number means a more important event.
export const importance = (event) => (event.k === 'rule' ? ruleImportance[event.rule] ?? 3 : -1)

// isLasting reports whether an event elects a leader, commits or deletes entries, or breaks a rule.
export const isLasting = (event) => importance(event) >= 8 || Boolean(event.account?.fault)
