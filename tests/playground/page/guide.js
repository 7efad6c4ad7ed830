// What comes next: the next step of the script, or what a beginner could try.

// upcoming returns the next command, or a link to go on; and the messages that will arrive.
export function upcoming(play) {
  const { film, at, source, puzzle } = play
  const next = film.steps[at + 1]
  if (next) {
    const arriving = next.events.filter((e) => e.k === 'received').map((e) => e.id)
    return { command: next.cmd, messages: new Set(arriving) }
  }
  if (source || film.broken) return { ...following(play), messages: new Set() }
  const [command, reason] = suggest(film)
  const kind = command?.match(/^deliver (\w+)/)?.[1]
  const messages = film.steps[at].way.filter((m) => m.label === kind).map((m) => m.id)
  return { command, reason: !puzzle && reason, messages: new Set(messages) }
}

// following leads to what comes after a script or a solved puzzle.
function following({ source, scripts, puzzle, puzzles }) {
  const next = scripts[scripts.indexOf(source) + 1]
  const same = puzzles.find(({ name }) => source?.name.endsWith(name))
  if (source && next?.chapter === source.chapter) return { link: `#${next.chapter}/${next.name}`, title: `“${next.title}”` }
  if (same) return { link: `#solution/${same.number}`, title: 'the same without this rule' }
  if (source?.chapter === 'lessons' && puzzles.length) return { link: '#puzzle/1', title: 'the first puzzle' }
  const number = puzzle && !puzzle.shown && puzzle.number + 1
  if (number && puzzles[number - 1]) return { link: `#puzzle/${number}`, title: 'the next puzzle' }
  return { link: '#', title: 'choose a scenario' }
}

// suggest leads to a first write, and leaves the rest to the player. It returns a command, and why.
function suggest(film) {
  const now = situation(film)
  return deliver(now) ?? elect(now) ?? write(now) ?? [undefined,
    'Now try to lose an acknowledged write: crash servers, partition the network, drop messages.']
}

function situation({ steps }) {
  const { servers, way, cuts } = steps.at(-1)
  const asker = (m) => servers[(m.label.endsWith('Reply') ? m.to : m.from) - 1]
  const isWaiting = (m) => m.label.startsWith('PreVote') ? asker(m).role === 'pre-candidate' : asker(m).term === m.term && asker(m).role === (m.label.includes('Vote') ? 'candidate' : 'leader')
  const all = servers.map((s, k) => ({ ...s, number: k + 1 })).filter((s) => s.role !== 'wiped')
  const up = all.filter((s) => s.role !== 'down')
  const reached = (a) => up.filter((b) => !cuts.some(([from, to]) => from === a.number && to === b.number))
  const able = up.filter((s) => reached(s).length > all.length / 2)
  const leader = able.filter((s) => s.role === 'leader').sort((a, b) => b.term - a.term)[0]
  return { way: way.filter(isWaiting), able, leader, reached, hasWrite: steps.some((s) => s.cmd.startsWith('set')) }
}

function deliver({ way }) {
  const reasons = {
    PreVote: 'In a pre-vote, a server checks whether it could win an election. Deliver its requests.',
    PreVoteReply: 'If a quorum would vote for it, it starts the election.',
    RequestVote: 'A candidate needs votes from a quorum: a majority of the servers. Deliver its requests.',
    RequestVoteReply: 'The votes are in flight. With a quorum, the candidate becomes the leader.',
    AppendEntries: 'The leader replicates its log with AppendEntries. Deliver the requests.',
    AppendEntriesReply: 'Followers acknowledge an entry once it is on disk. The leader commits it when a quorum has it.',
  }
  const kind = Object.keys(reasons).find((label) => way.some((m) => m.label === label))
  return kind && [`deliver ${kind}`, reasons[kind]]
}

function elect({ able, leader }) {
  if (leader) return
  const lastTerm = (s) => s.log.at(-1)?.t ?? 0
  const [best] = able.sort((a, b) => lastTerm(b) - lastTerm(a) || b.log.length - a.log.length)
  return best && [`timeout ${best.name}`, 'The cluster needs a leader. The first server whose election timeout expires becomes a candidate.']
}

function write({ way, leader, reached, hasWrite }) {
  if (!leader) return
  if (!hasWrite) return [`set ${leader.name} x=1`, `${leader.name} is the leader. Send it a write.`]
  if (!reached(leader).some((s) => s.commit < leader.commit)) return
  return [way.some((m) => m.label === 'Heartbeat' && m.text.endsWith(`commit ${leader.commit}`)) ? 'deliver Heartbeat' : `heartbeat ${leader.name}`,
    'The leader has committed the entry. Heartbeats carry the new commit index to the followers.']
}
