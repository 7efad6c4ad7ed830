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
  const { command, reason } = suggest(film)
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

// suggest returns a command and the reason for it. The suggestions elect a leader and commit a first
// write. When nothing is left to suggest, the result has only a reason.
function suggest(film) {
  const now = analyze(film)
  const challenge = { reason: 'Now try to lose an acknowledged write: crash servers, partition the network, drop messages.' }
  return suggestDelivery(now) ?? suggestElection(now) ?? suggestWrite(now) ?? challenge
}

// isRelevant reports whether a request or its reply is still worth delivering. The requester must still
// have the role that sends such requests. Its term must also equal the message's term, unless the
// message belongs to a pre-vote.
function isRelevant({ label, from, to, term }, servers) {
  const requester = servers[(label.endsWith('Reply') ? to : from) - 1]
  if (label.startsWith('PreVote')) return requester.role === 'pre-candidate'
  const role = label.includes('Vote') ? 'candidate' : 'leader'
  return requester.term === term && requester.role === role
}

// analyze summarizes the last step of a film:
//
//   messages    the relevant messages in flight
//   reachable   a function that lists the running servers to which a server can send, itself included
//   withQuorum  the running servers that can reach a majority
//   leader      the leader with the highest term in withQuorum, if there is one
//   hasWrite    whether the script contains a write
function analyze({ steps }) {
  const { servers, way: inFlight, cuts } = steps.at(-1)
  const all = servers.map((s, k) => ({ ...s, number: k + 1 }))
  const running = all.filter(isUp)
  const reachable = (a) => running.filter((b) => !cuts.some(([from, to]) => from === a.number && to === b.number))
  const reachableVoters = (a) => reachable(a).filter((b) => a.voters?.includes(b.name))
  const withQuorum = running.filter((s) => reachableVoters(s).length >= s.quorum)
  const [leader] = withQuorum.filter((s) => s.role === 'leader').sort((a, b) => b.term - a.term)
  const messages = inFlight.filter((m) => isRelevant(m, servers))
  const hasWrite = steps.some((s) => s.cmd.startsWith('set '))
  return { messages, reachable, withQuorum, leader, hasWrite }
}

function suggestDelivery({ messages }) {
  const reasons = {
    PreVote: 'In a pre-vote, a server checks whether it could win an election. Deliver its requests.',
    PreVoteReply: 'If a quorum would vote for it, it starts the election.',
    RequestVote: 'A candidate needs votes from a quorum: a majority of the servers. Deliver its requests.',
    RequestVoteReply: 'The replies are in flight. With the votes of a quorum, the candidate may lead.',
    AppendEntries: 'The leader replicates its log with AppendEntries. Deliver the requests.',
    AppendEntriesReply: 'A follower may acknowledge an entry once it is on disk. The leader may commit an entry of its own term when a quorum has it.',
  }
  const label = Object.keys(reasons).find((key) => messages.some((m) => m.label === key))
  return label && { command: `deliver ${label}`, reason: reasons[label] }
}

// suggestElection suggests an election timeout if there is no leader. Among the servers that can reach
// a majority, it picks the server with the most up-to-date log, so that the election restriction
// (§5.4.1) does not make the others deny their votes.
function suggestElection({ withQuorum, leader }) {
  if (leader) return
  const lastTerm = (s) => s.log.at(-1)?.t ?? 0
  const [best] = withQuorum.sort((a, b) => lastTerm(b) - lastTerm(a) || b.log.length - a.log.length)
  return best && {
    command: `timeout ${best.name}`,
    reason: 'The cluster needs a leader. The first server whose election timeout expires becomes a candidate.',
  }
}

// suggestWrite suggests a first write, and then heartbeats until the followers know that it is committed.
function suggestWrite({ messages, leader, reachable, hasWrite }) {
  if (!leader) return
  if (!hasWrite) return { command: `set ${leader.name} x=1`, reason: `${leader.name} is the leader. Send it a write.` }
  const someFollowerLags = reachable(leader).some((s) => !s.standing && s.commit < leader.commit)
  if (!someFollowerLags) return
  const isAnnounced = messages.some((m) => m.label === 'Heartbeat' && m.text.endsWith(`commit ${leader.commit}`))
  return {
    command: isAnnounced ? 'deliver Heartbeat' : `heartbeat ${leader.name}`,
    reason: `The leader has committed up to entry ${leader.commit}. Heartbeats carry its commit index to the followers.`,
  }
}
