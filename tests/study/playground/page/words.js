// This file turns commands and events into the English that the user reads. A first reading can skip it.
import { el, termColor } from './dom.js'

const kinds = { RequestVoteReply: 'vote', PreVoteReply: 'pre-vote', AppendEntriesReply: 'reply' }

// kindName returns a name for a message type that is short enough for a button.
export const kindName = (label) => kinds[label] ?? label.replace('Reply', ' reply')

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

// atServer turns "n1 x=1" into "x=1 at n1".
const atServer = (what) => what.replace(/^(\S+) (.*)/, '$2 at $1')

// sentences maps a command's name to a function that describes the command, given its arguments.
const sentences = {
  timeout: (who) => `election timeout at ${who}`,
  heartbeat: (who) => `${who} sends heartbeats`,
  deliver: (which) => `deliver ${describeSelection(which)}`,
  repeat: (which) => `deliver and duplicate ${describeSelection(which)}`,
  lose: (which) => `drop ${describeSelection(which)}`,
  drop: (which) => `drop ${describeSelection(which)}, and the sender notices`,
  expire: () => 'lost requests time out',
  tick: (who) => who.replace(/(\S+) (\d+)/, (_, name, ticks) => `${ticks / 100} s pass for ${name}`),
  transfer: (who) => who.replace(/to (\S+) at (\S+)/, '$2 transfers leadership to $1'),
  settle: () => 'deliver messages until none are in flight',
  cut: (who) => `partition ${who.includes('|') ? who.replace('|', 'from') : who.replace(' ', ' from ')}`,
  reconnect: (who) => who ? `reconnect ${who.replace(' ', ' with ')}` : 'heal the partition',
  crash: (who) => `${who.replace(' killed', '')} crashes`,
  start: (who) => `${who} restarts`,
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

// rich formats the text of a transcript as a list of strings and DOM elements. A log entry such as 3@2
// (index 3, term 2) becomes a badge in the color of its term. Words that a transcript emphasizes in
// capitals, such as WINS, become lowercase.
export function rich(text) {
  const words = text.replace(/\b[A-Z]{4,}\b/g, (word) => word.toLowerCase()).replace(/"(.*?)"/g, '“$1”')
  return words.split(/((?:entry )?\d+@\d+)/).map((part) => {
    const [, index, term] = part.match(/^\D*(\d+)@(\d+)$/) ?? []
    if (!index) return part
    const title = `entry ${index}, of term ${term}`
    return el('span', { class: 'entry-name', style: `--term:${termColor(+term)}`, title },
      `entry ${index}`, el('small', {}, `term ${term}`))
  })
}

// sentence is like rich, but also capitalizes the text and ends it with a period. A leading server name
// such as n1 stays lowercase.
export function sentence(text) {
  const capitalized = text.replace(/^[a-z](?=[a-z])/, (letter) => letter.toUpperCase())
  return rich(capitalized.replace(/\.?$/, '.'))
}

// mergedEvents returns the events of a step that are worth listing. Events with the same kind and text
// are merged into one event, whose field "who" lists the servers at which they happened.
export function mergedEvents(step) {
  const all = []
  for (const event of step.events) {
    if (!['rule', 'crashed', 'started', 'noted'].includes(event.k)) continue
    const same = all.find((e) => e.text === event.text && e.k === event.k)
    const name = event.at ? `n${event.at}` : ''
    if (!same) all.push({ ...event, who: name })
    else if (!same.who.split(' ').includes(name)) same.who += ` ${name}`
  }
  return all
}

const ruleImportance = {
  'Leaders 4': 9, 'Candidates 2': 8, 'AppendEntries 3': 8, 'RequestVote 2 refused': 7, 'Candidates 1': 6, 'AppendEntries 2': 6,
  'InstallSnapshot 8': 6, 'RequestVote 2': 5, 'Leaders 2': 5, 'All Servers 2': 2, 'Followers 2': 2, 'new leader': 1,
  'All Servers 1': 0, 'latest configuration': 0,
}

// importance ranks an event for drawEvents. A higher number means a more important event.
export const importance = (event) => (event.k === 'rule' ? ruleImportance[event.rule] ?? 3 : -1)
