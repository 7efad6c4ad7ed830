// This file decides what the Next button does. Next shows the next step if there is one, and opens the
// next scenario when a scenario ends. If the user is not following a scenario, Next executes a command
// that this file suggests.
import { isUp } from './play.js'

// upcoming describes what the Next button does. All fields of the result except messages are optional.
//
//   command      the command that Next executes
//   reason       the advice that explains a suggested command
//   link, title  the address that Next opens instead of executing a command, and a caption for it
//   messages     the IDs of the messages that the command delivers
export function upcoming(play) {
  const { film, at, source, puzzle } = play
  const next = film.steps[at + 1]
  if (play.mode !== 'manual') return { command: next?.cmd, messages: new Set() }
  if (next) {
    const arriving = next.events.filter((e) => e.k === 'received').map((e) => e.id)
    return { command: next.cmd, title: play.waves && 'skip to the result', messages: new Set(arriving) }
  }
  if (source || film.broken) return { ...nextScenario(play), messages: new Set() }
  const { command, reason } = suggest(film.steps)
  const label = command?.match(/^deliver (\w+)/)?.[1]
  const arriving = film.steps[at].way.filter((m) => m.label === label).map((m) => m.id)
  return { command, reason: !puzzle && reason, messages: new Set(arriving) }
}

// originOf names the page from which the user has opened a film.
export const originOf = ({ answers }) => (answers === '#properties' ? 'the guarantees' : 'the answers')

// nextScenario returns the address that Next opens after a scenario's last step, or after a safety
// check has failed. It also returns a caption for the address.
function nextScenario({ source, scripts, puzzle, puzzles }) {
  if (source?.answers) return { link: source.answers, title: `back to ${originOf(source)}` }
  if (source) {
    const next = scripts[scripts.indexOf(source) + 1]
    if (next?.chapter === source.chapter) return { link: `#${next.chapter}/${next.name}`, title: `“${next.title}”` }
    if (source.chapter === 'lessons') return { link: '#properties', title: '“What Raft guarantees”' }
  }
  if (puzzle && !puzzle.showsSolution && puzzle.number < puzzles.length) {
    return { link: `#puzzle/${puzzle.number + 1}`, title: 'the next puzzle' }
  }
  return { link: '#questions', title: 'choose a question' }
}

// suggest returns a command and the reason for it. When nothing can help anymore, the result has only a reason.
//
// To come to rest, Next counts the timers that it has fired in vain. It starts over after progress, and after a move
// that it would not have made itself.
function suggest(steps) {
  let fired = 0
  let suggestion = {}
  steps.forEach((step, k) => {
    const wasInVain = step.cmd === suggestion.command && progressOf(step) === progressOf(steps[k - 1])
    if (!wasInVain) fired = 0
    else if (!step.cmd.startsWith('deliver')) fired++
    const now = analyze(step)
    suggestion = suggestDelivery(now) ?? suggestWrite(now) ?? helpfulTimers(now)[fired] ?? { reason: explainRest(now) }
  })
  return suggestion
}

// progressOf leaves out the terms, because failed elections can raise them for ever.
const progressOf = ({ servers, clients }) => JSON.stringify([clients, servers.map((s) => [s.role === 'leader', s.log, s.commit])])

// isUpToDate is the election restriction (§5.4.1).
function isUpToDate(candidate, voter) {
  const lastTerm = (s) => s.log.at(-1)?.t ?? 0
  if (lastTerm(candidate) !== lastTerm(voter)) return lastTerm(candidate) > lastTerm(voter)
  return candidate.log.length >= voter.log.length
}

// analyze adds these fields to a step:
//
//   leaders     the servers that act as leaders
//   leader      one of them that reaches a majority, if there is one
//   electable   without such a leader, the servers that could win an election
//   waiting     a client that waits for its response, if there is one
//   isLagging   whether a follower lacks entries, although its leader reaches it
function analyze(step) {
  const { servers, cuts, clients } = step
  const isCut = (a, b) => cuts.some(([from, to]) => servers[from - 1] === a && servers[to - 1] === b)
  // A server with a slow disk can neither vote nor acknowledge an entry.
  const responsive = servers.filter((s) => isUp(s) && !s.slow)
  const reached = (a) => responsive.filter((b) => !isCut(a, b) && !isCut(b, a))
  const reachedVoters = (a) => reached(a).filter((b) => a.voters.includes(b.name))
  const couldWin = (a) => reachedVoters(a).filter((voter) => isUpToDate(a, voter)).length >= a.quorum
  const lacksEntries = (a, b) => a.peers?.some((peer) => peer.name === b.name && peer.match < a.log.length)

  const leaders = servers.filter((s) => s.role === 'leader')
  const leader = leaders.find((s) => reachedVoters(s).length >= s.quorum)
  const electable = leader ? [] : responsive.filter((s) => s.mayCampaign && couldWin(s))
  const waiting = clients.find((c) => c.outcome === 'waiting' && !c.retried)
  const isLagging = leaders.some((a) => reached(a).some((b) => lacksEntries(a, b)))
  return { ...step, leaders, leader, electable, waiting, isLagging }
}

// deliveryReasons must also hold for a message whose election or leadership is over.
const deliveryReasons = {
  PreVote: 'In a pre-vote, a server checks whether it could win an election. Deliver the requests.',
  PreVoteReply: 'A server starts an election only if a quorum would vote for it.',
  RequestVote: 'A candidate needs votes from a quorum: a majority of the servers. Deliver the requests.',
  RequestVoteReply: 'The replies are in flight. With the votes of a quorum, a candidate may lead.',
  AppendEntries: 'A leader replicates its log with AppendEntries. Deliver the requests.',
  AppendEntriesReply: 'A follower may acknowledge an entry once it is on disk. A leader may commit an entry of its own term when a quorum has it.',
  Heartbeat: 'From a heartbeat, a follower can learn who leads, and which of its entries are committed.',
  HeartbeatReply: 'A reply tells a leader whether its term is still the latest.',
}

// suggestDelivery starves no message, because it always includes the oldest.
function suggestDelivery({ way: [oldest] }) {
  return oldest && { command: `deliver ${oldest.label}`, reason: deliveryReasons[oldest.label] ?? 'Deliver the oldest messages.' }
}

function suggestWrite({ servers, clients, leader }) {
  const hasLatestTerm = leader && servers.filter(isUp).every((s) => s.term <= leader.term) // Otherwise it may soon step down.
  if (!hasLatestTerm || leader.transferring || clients.some(isWrite)) return
  return { command: `set ${leader.name} x=1`, reason: `${leader.name} is the leader. Send it a write.` }
}

const isWrite = (client) => /^(write|retry)/.test(client.request)

// helpfulTimers suggests the timers that could help, in the order in which to try them. A candidate gets several turns,
// because it may first have to learn the latest term, or outlast the old leader.
function helpfulTimers(now) {
  const { leaders, electable } = now
  const need = leaders.length > 0 ? 'No leader can commit.' : 'The cluster needs a leader.'
  const timeout = (s) => ({ command: `timeout ${s.name}`, reason: `${need} The first server whose election timeout expires asks for votes.` })
  const heartbeat = (s) => ({ command: `heartbeat ${s.name}`, reason: 'A leader sends heartbeats regularly, with its term and its commit index.' })
  const timeouts = electable.map(timeout)
  return [timeouts, timeouts, leaders.map(heartbeat), suggestWait(now) ?? [], timeouts].flat()
}

function suggestWait({ leaders, electable, waiting, isLagging }) {
  const reason = 'Let time pass. A server stops waiting for another server only after a timeout.'
  // This is long enough for a leader to step down without a quorum, or to give up a leadership transfer.
  const longWait = 'run 160'
  const transferring = leaders.find((s) => s.transferring)
  if (transferring) {
    return { command: longWait, reason: `${transferring.name} rejects writes until its leadership transfer succeeds or times out. Let time pass.` }
  }
  if (electable.length > 0) return { command: longWait, reason }
  // This is long enough to resend lost requests. In a longer time, a server that is cut off could depose every leader.
  if (waiting || isLagging) return { command: 'run 20', reason }
}

function explainRest({ servers, clients, leader, waiting }) {
  if (!leader) {
    const remedy = 'A server does not count while it is down or cut off, or while its disk is slow.'
    return `No leader has a majority, and no server can win one, so ${waiting ? 'a client waits' : 'no write can commit'}. ${remedy}`
  }
  if (waiting) {
    const { name, slow } = servers[waiting.server - 1]
    return `A client waits, because ${name} cannot confirm its request with a majority${slow ? ', or waits for its disk' : ''}.`
  }
  const isAcknowledged = clients.some((c) => isWrite(c) && c.outcome === 'acknowledged')
  if (!isAcknowledged) return `No write is acknowledged yet. Send one to ${leader.name}.`
  return 'Now try to lose an acknowledged write: crash servers, partition the network, drop messages.'
}
