// Commands and events in words.
import { colour, el } from './dom.js'

const kinds = { RequestVoteReply: 'vote', PreVoteReply: 'pre-vote', AppendEntriesReply: 'reply' }

// kindName is short enough for a button.
export const kindName = (label) => kinds[label] ?? label.replace('Reply', ' reply')

// messages puts a selection as "RequestVoteReply n2->n1 term=2" into words.
const messages = (which) => which.replace(/[A-Z]\w+/, kindName).replace(/ (term|with)=.*/, '')
  .replace(/(\S+)->$/, 'from $1').replace(/(^| )->/, '$1to ').replace('->', ' → ') || 'all messages'

const atServer = (what) => what.replace(/^(\S+) (.*)/, '$2 at $1')

const sentences = {
  timeout: (who) => `election timeout at ${who}`,
  heartbeat: (who) => `${who} sends heartbeats`,
  deliver: (which) => `deliver ${messages(which)}`,
  repeat: (which) => `deliver and duplicate ${messages(which)}`,
  lose: (which) => `drop ${messages(which)}`,
  drop: (which) => `drop ${messages(which)}, and the sender notices`,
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

// inWords says what a command does.
export function inWords(command) {
  const [name, ...rest] = command.split(' ')
  return sentences[name]?.(rest.join(' ')) ?? command
}

// rich turns 3@2 into a mark in the colour of term 2, and capitals, which are for plain text, into words.
export function rich(text) {
  const words = text.replace(/\b[A-Z]{4,}\b/g, (word) => word.toLowerCase()).replace(/"(.*?)"/g, '“$1”')
  return words.split(/((?:entry )?\d+@\d+)/).map((part) => {
    const [, index, term] = part.match(/^\D*(\d+)@(\d+)$/) ?? []
    if (!index) return part
    const title = `entry ${index}, of term ${term}`
    return el('span', { class: 'entry-name', style: `--term:${colour(+term)}`, title },
      `entry ${index}`, el('small', {}, `term ${term}`))
  })
}

// sentence writes a text with a capital and a full stop; the name of a server stays small.
export const sentence = (text) => rich(text.replace(/^[a-z](?=[a-z])/, (letter) => letter.toUpperCase()).replace(/\.?$/, '.'))

// happened joins the events of a step that say the same of several servers.
export function happened(step) {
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

const weights = {
  'Leaders 4': 9, 'Candidates 2': 8, 'AppendEntries 3': 8, 'RequestVote 2 refused': 7, 'Candidates 1': 6, 'AppendEntries 2': 6,
  'InstallSnapshot 8': 6, 'RequestVote 2': 5, 'Leaders 2': 5, 'All Servers 2': 2, 'Followers 2': 2, 'new leader': 1,
  'All Servers 1': 0, 'latest configuration': 0,
}

// weight is greater for what a reader should see first.
export const weight = (event) => (event.k === 'rule' ? weights[event.rule] ?? 3 : -1)
