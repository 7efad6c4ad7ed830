// Turns a report into the figures and words that the page shows. Nothing here touches the page.
import { bytes, clock, latency, number, oneDecimal, period } from './format.js'

const slowSyncMicros = 100_000
const recentSeconds = 5

export const findNode = (report, name) => report.nodes.find((node) => node.name === name)
export const otherNodes = (report, name) => report.nodes.filter((node) => node.name !== name)

// clusterFigures returns the texts for the line under the heading.
export function clusterFigures(report) {
  const { keys, storage, replaying } = report
  const figures = []
  const leader = findNode(report, report.leader)
  if (leader) figures.push(describeLeader(report, leader))
  if (replaying) {
    figures.push('log not applied yet')
  } else {
    figures.push(keys === 1 ? '1 key' : `${number(keys)} keys`)
    if (storage?.quota) figures.push(`${bytes(storage.size)} of ${bytes(storage.quota)} used`)
  }
  if (report.cluster) {
    const version = replaying ? '' : `, version ${report.clusterVersion}`
    figures.push(`cluster ${report.cluster.slice(0, 8)}${version}`)
  }
  figures.push(`reported by ${report.name}`)
  return figures
}

function describeLeader(report, leader) {
  const span = leader.lane.findLast(({ state, term }) => state === 'leader' && term === report.term)
  const isStartKnown = span && span.from > report.from
  const since = isStartKnown ? ` since ${clock(span.from)}` : ''
  return `leader ${leader.name}${since}, term ${number(report.term)}`
}

// nodeFigures returns the lines of a node's status. A line has a label, a text, and optionally the
// level 'warning' or 'bad', which colors the text.
export function nodeFigures(report, node) {
  const problem = problemFigure(report, node)
  if (problem) return [problem]
  const figures = [roleFigure(report, node), logFigure(report, node), diskFigure(node)]
  const releasesDiffer = report.nodes.some((peer) => peer.answers && peer.status.release !== node.status.release)
  if (releasesDiffer) figures.push(versionFigure(node))
  return figures
}

// problemFigure says why a node takes no part in the cluster. It returns undefined for a working node.
function problemFigure(report, node) {
  if (node.leaving) return { label: 'leaving', text: 'removal not yet committed', level: 'warning' }
  if (node.refused) return { label: 'rejected', text: node.refused, level: 'bad' }
  if (!node.answers) {
    const symptom = hasQuorum(report) ? 'unreachable' : 'no response'
    const since = node.seen ? ` since ${clock(node.seen + 1)}` : ''
    return { label: downLabel(report), text: symptom + since, level: 'bad' }
  }
  if (!node.status.cluster) return { label: 'stopped', text: 'not participating; see its log', level: 'bad' }
  return undefined
}

function roleFigure(report, node) {
  const { state, leader } = node.status
  if (state === 'leader') return { label: 'leader', text: describePeers(report, node) }
  const label = node.role === 'voter' ? state.replace('pre-', '') : 'learner'
  if (!leader) return { label, text: 'no leader', level: 'bad' }
  return { label, text: `leader is ${leader}` }
}

// describePeers counts the peers that both the reporting node and the leader reach.
function describePeers(report, leader) {
  const peers = otherNodes(report, leader.name)
  if (peers.length === 0) return 'the only node'
  const members = leader.status.members ?? []
  const isCutOff = (peer) => members.some(({ name, reachable }) => name === peer.name && reachable === false)
  const reached = peers.filter((peer) => peer.answers && !isCutOff(peer))
  return `${reached.length} of ${peers.length} peers reachable`
}

function logFigure(report, node) {
  const { catchingUp, lastIndex } = node.status
  if (catchingUp) return { label: 'log', text: `catching up, ${catchingUp.percent}%`, level: 'warning' }
  const leader = findNode(report, report.leader)
  const lag = leader ? leader.status.lastIndex - lastIndex : 0
  if (node.behind && lag > 0) return { label: 'log', text: `${number(lag)} entries behind`, level: 'warning' }
  return { label: 'log index', text: number(lastIndex) }
}

function diskFigure({ syncTime }) {
  if (!syncTime) return { label: 'disk', text: 'idle' }
  const level = syncTime > slowSyncMicros ? 'warning' : undefined
  return { label: 'disk', text: `fsync p99: ${latency(syncTime)}`, level }
}

function versionFigure({ status }) {
  return { label: 'version', text: `${status.version}, ${status.release}` }
}

function hasQuorum(report) {
  if (!report.leader || report.removedAt || report.cannotConnectTo?.includes(report.leader)) return false
  const voters = report.nodes.filter((node) => node.role === 'voter' && !node.leaving)
  const reached = voters.filter((node) => node.answers && !node.lostData)
  return reached.length > voters.length / 2
}

// downLabel is the word for a node that does not respond. Without a quorum, the reporting node's own
// link may be at fault.
const downLabel = (report) => hasQuorum(report) ? 'down' : 'unreachable'

// spanLabel returns the text above a span of a node's lane, if the span has a text.
export function spanLabel(report, node, span) {
  if (span.state === 'down') return downLabel(report)
  if (span.state !== 'leader') return undefined
  const isCurrent = span === node.lane.at(-1)
  return isCurrent ? `leader, term ${span.term}` : `led term ${span.term}`
}

// describeSpan returns a span's text for tooltips and screen readers.
export function describeSpan(report, node, span) {
  const state = span.state === 'down' ? downLabel(report) : span.state
  const term = span.term ? ` in term ${span.term}` : ''
  return `${node.name}: ${state}${term}, ${clock(span.from)} to ${clock(span.to + 1)}`
}

// requestFigures returns the charts, by the ID of their panel in index.html. A chart has a headline
// number, a caption, a count for each second, and optionally the level 'bad'.
export function requestFigures(report, timeline) {
  const series = (field) => timeline.series(report.requests, field)
  return {
    writes: rateFigure(timeline, series('writes'), series('writeTime')),
    reads: rateFigure(timeline, series('reads'), series('readTime')),
    failed: failureFigure(timeline, series('failed')),
  }
}

function rateFigure(timeline, counts, latencies) {
  const selectedCounts = selection(timeline, counts)
  const rate = sum(selectedCounts) / selectedCounts.length
  const rounded = rate < 10 ? oneDecimal(rate) : Math.round(rate)
  const p99 = Math.max(...selection(timeline, latencies))
  const caption = p99 ? `req/s · p99: ${latency(p99)}` : 'req/s'
  return { headline: number(rounded), caption, counts }
}

function failureFigure(timeline, counts) {
  const selected = sum(selection(timeline, counts))
  const total = sum(counts)
  const when = timeline.cursor ? `at ${clock(timeline.cursor)}` : `in the last ${recentSeconds} s`
  const caption = `${when} · ${number(total)} in ${period(timeline.length)}`
  const level = total > 0 ? 'bad' : undefined
  return { headline: number(selected), caption, counts, level }
}

// selection returns the part of a series under the cursor, or else its most recent seconds.
function selection(timeline, series) {
  if (!timeline.cursor) return series.slice(-recentSeconds)
  const offset = timeline.cursor - timeline.first
  return series.slice(offset, offset + 1)
}

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0)
