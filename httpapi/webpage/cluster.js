// The state of the cluster, the last ten minutes, and what happened, as this node knows it.
import { $, ask, el, number } from './dom.js'

let report // the last answer of /v1/cluster
let start  // the first second of the timeline
let cursor // the second under the pointer

const minSeconds = 10 // the shortest timeline
const tickSpacing = 84 // the minimum, in pixels

const clock = (seconds) => new Date(seconds * 1000).toLocaleTimeString('en-GB')
const length = () => report.to + 1 - start
const fraction = (second) => (second - start) / length()
const percent = (second) => `${(100 * fraction(second)).toFixed(2)}%`
const colour = (term) => `t${term < 2 ? 1 : ((term - 2) % 6) + 2}`
const duration = (micros) => micros < 1e3 ? `${(micros / 1e3).toFixed(1)} ms` : micros < 1e6 ? `${Math.round(micros / 1e3)} ms` : `${(micros / 1e6).toFixed(1)} s`

function bytes(n, [unit, ...larger] = ['B', 'KiB', 'MiB', 'GiB', 'TiB']) {
  return n >= 1024 && larger[0] ? bytes(n / 1024, larger) : `${+n.toFixed(1)} ${unit}`
}

async function update() {
  try {
    const answer = await ask('/v1/cluster', { signal: AbortSignal.timeout(3000) })
    if (!answer.ok) throw new Error(answer.status)
    report = await answer.json()
    draw()
  } catch {
    lose()
  }
  setTimeout(update, document.hidden ? 5000 : 1000)
}

function judge({ text, level }) {
  if ($('summary').textContent !== text) $('summary').textContent = text
  $('summary').className = level
  document.title = `${text} – dbdb`
  const fill = getComputedStyle($('summary')).getPropertyValue('--level').trim()
  const dot = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><circle cx="8" cy="8" r="7" fill="${fill}"/></svg>`
  $('icon').href = `data:image/svg+xml,${encodeURIComponent(dot)}`
}

// lose is for when this node does not answer. The others know what happened.
function lose() {
  const text = report ? `${report.name} is unreachable. Try another node:` : 'This node is unreachable.'
  if ($('summary').textContent === text) return
  judge({ text, level: 'bad' })
  $('about').replaceChildren(...(report?.nodes ?? []).filter((n) => n.name !== report.name).flatMap((n) => [link(n), ' ']))
}

// link leads to the page of another node. With Docker Compose, a browser knows this node as
// localhost, and the others by their ports there.
function link(node) {
  const [, port] = node.httpAddr.match(/:(\d+)$/)
  const here = report.nodes.find((n) => n.name === report.name)?.httpAddr
  const isMapped = here && here !== location.host && here.endsWith(`:${location.port}`) && port !== location.port
  return el('a', { href: isMapped ? `//${location.hostname}:${port}/` : `//${node.httpAddr}/` }, node.name)
}

function draw() {
  // A report always spans ten minutes, most of them empty in a new cluster.
  start = Math.min(report.to + 1 - minSeconds, ...report.nodes.flatMap((n) => n.lane[0]?.from ?? []))
  if (cursor < start) cursor = undefined
  judge(report.summary)
  const leader = report.nodes.find((n) => n.name === report.leader)
  const since = leader?.lane.findLast((span) => span.state === 'leader' && span.term === report.term)
  $('about').replaceChildren([
    leader && `leader ${leader.name}${since && since.from > report.from ? ` since ${clock(since.from)}` : ''}, term ${number(report.term)}`,
    report.replaying ? 'log not applied yet' : `${number(report.keys)} ${report.keys === 1 ? 'key' : 'keys'}`,
    !report.replaying && report.storage?.quota && `${bytes(report.storage.size)} of ${bytes(report.storage.quota)} used`,
    report.cluster && `cluster ${report.cluster.slice(0, 8)}${report.replaying ? '' : `, version ${report.clusterVersion}`}`,
    `reported by ${report.name}`,
  ].filter(Boolean).join(' · '))
  drawNodes()
  drawRequests()
  drawEvents()
}

function drawNodes() {
  $('nodes').hidden = report.nodes.length === 0
  $('axis').replaceChildren(...ticks().map(([t, label]) => el('text', { x: percent(t), y: 21, 'text-anchor': 'middle' }, label)),
    cursor ? el('text', { class: 'cursor', x: percent(cursor), y: 21, 'text-anchor': fraction(cursor) > 0.9 ? 'end' : fraction(cursor) < 0.1 ? 'start' : 'middle' }, clock(cursor)) : '')
  const names = report.nodes.map((n) => `${n.name} ${n.httpAddr}`).join()
  if ($('nodes').dataset.names !== names) {
    $('nodes').dataset.names = names
    $('nodes').replaceChildren($('nodes').firstElementChild, ...report.nodes.map((node) => el('div', { class: 'row', id: `node-${node.name}` },
      el('div', {}, el('div', { class: 'name' }, node.name === report.name ? node.name : link(node)), el('div', { class: 'address' }, node.httpAddr.split(/(?=:\d+$)/).flatMap((part) => [part, el('wbr')]))),
      el('svg'), el('dl'))))
  }
  for (const node of report.nodes) { // the links stay, so that they keep the focus
    const [, drawing, list] = $(`node-${node.name}`).children
    drawing.replaceWith(lane(node))
    list.replaceWith(el('dl', { class: 'state' }, state(node).flatMap(([name, text, level]) => [
      el('dt', {}, name), el('dd', { class: level && `level ${level}` }, text)])))
  }
}

// ticks returns round times with their labels, except where a label would touch an edge or the cursor's.
function ticks() {
  const gap = tickSpacing * length() / $('axis').clientWidth // in seconds
  const step = [2, 5, 10, 15, 30, 60, 120, 180].find((seconds) => seconds >= gap) ?? 300
  const all = []
  for (let t = Math.ceil((start + gap / 3) / step) * step; t < report.to + 1 - gap / 3; t += step) {
    if (!cursor || Math.abs(t - cursor) > gap) all.push([t, step < 60 ? clock(t) : clock(t).slice(0, 5)])
  }
  return all
}

// lane is thick while the node leads, dashed while it catches up or asks for votes, and dotted
// while it is down. Its colour is that of the term.
function lane({ name, lane }) {
  const height = innerWidth > 860 ? 39 : 32
  return el('svg', { class: 'lane', role: 'img', 'aria-label': lane.map((s) => tell(name, s)).join('; ') },
    ticks().map(([t]) => el('line', { class: 'tick', x1: percent(t), x2: percent(t), y1: 0, y2: '100%' })),
    lane.map((span) => el('line', { class: `${span.state.split(' ')[0]} ${colour(span.term)}`, x1: percent(span.from), x2: percent(span.to + 1), y1: height, y2: height },
      el('title', {}, tell(name, span)))),
    labels(lane).map(([x, text, look]) => el('text', { x, y: height - 12, class: look }, text)),
    cursor && el('line', { class: 'cursor', x1: percent(cursor), x2: percent(cursor), y1: 0, y2: '100%' }))
}

// labels has a text for each leadership and each time without the node, if there is room. The
// newest ones come first.
function labels(lane) {
  const width = $('axis').clientWidth
  let free = width
  return lane.toReversed().flatMap((span) => {
    const text = { leader: `${span === lane.at(-1) ? 'leader,' : 'led'} term ${span.term}`, down: silent() }[span.state]
    if (!text) return []
    const size = 7 * text.length
    const left = fraction(span.from) * width
    const x = Math.min(left, free - size)
    if (x < 0 || (x < left - 24 && free < width)) return []
    free = x - 6
    return [[x, text, span.state === 'down' ? 'down-label' : colour(span.term)]]
  })
}

// silent is the word for a node that does not respond. Without a quorum, the fault may be at this node.
function silent() {
  const voters = report.nodes.filter((n) => n.role === 'voter' && !n.leaving)
  const reached = voters.filter((n) => n.answers && !n.lostData)
  const hasQuorum = report.leader && !report.removedAt && reached.length > voters.length / 2
  return hasQuorum ? 'down' : 'unreachable'
}

const tell = (name, { from, to, state, term }) => `${name}: ${state === 'down' ? silent() : state}${term ? ` in term ${term}` : ''}, ${clock(from)} to ${clock(to + 1)}`

// state returns what a node does now: names, texts, and how bad each is.
function state(node) {
  const { status } = node
  if (node.leaving) return [['leaving', 'removal not yet committed', 'warning']]
  if (node.refused) return [['rejected', node.refused, 'bad']]
  if (!node.answers) {
    const detail = silent() === 'down' ? 'unreachable' : 'no response'
    return [[silent(), node.seen ? `${detail} since ${clock(node.seen + 1)}` : detail, 'bad']]
  }
  if (!status.cluster) return [['stopped', 'not participating; see its log', 'bad']]
  const missing = Math.max(0, (report.nodes.find((n) => n.name === report.leader)?.status.lastIndex ?? 0) - status.lastIndex)
  const others = report.nodes.filter((n) => n.name !== node.name)
  const isReached = (peer) => peer.answers && !status.members?.some((m) => m.name === peer.name && m.reachable === false)
  const isUpgrade = others.some((n) => n.answers && n.status.release !== status.release)
  return [
    status.state === 'leader' ? ['leader', others[0] ? `${others.filter(isReached).length} of ${others.length} peers reachable` : 'the only node']
      : [node.role === 'voter' ? status.state.replace('pre-', '') : 'learner', status.leader ? `leader is ${status.leader}` : 'no leader', !status.leader && 'bad'],
    status.catchingUp ? ['log', `catching up, ${status.catchingUp.percent}%`, 'warning']
      : node.behind && missing ? ['log', `${number(missing)} entries behind`, 'warning'] : ['log index', number(status.lastIndex)],
    ['disk', node.syncTime ? `fsync p99: ${duration(node.syncTime)}` : 'idle', node.syncTime > 1e5 && 'warning'],
    ...isUpgrade ? [['version', `${status.version || 6}, ${status.release || 'an earlier release'}`]] : [],
  ]
}

function drawRequests() {
  const seconds = Array(length()).fill({}) // those without requests are left out
  for (const second of report.requests) seconds[second.at - start] = second
  const [writes, reads, failed, writeTime, readTime] = ['writes', 'reads', 'failed', 'writeTime', 'readTime'].map((name) => seconds.map((second) => second[name] ?? 0))
  const at = cursor ? [cursor - start, cursor - start + 1] : [-5]
  const sum = (numbers) => numbers.reduce((a, b) => a + b, 0)
  const rate = (numbers, times) => {
    const part = numbers.slice(...at)
    const perSecond = sum(part) / part.length
    const p99 = Math.max(...times.slice(...at))
    return [el('b', {}, number(perSecond < 10 ? +perSecond.toFixed(1) : Math.round(perSecond))), `req/s${p99 ? ` · p99: ${duration(p99)}` : ''}`]
  }
  show('writes', writes, rate(writes, writeTime))
  show('reads', reads, rate(reads, readTime))
  show('failed', failed, [el('b', {}, number(sum(failed.slice(...at)))), `${cursor ? `at ${clock(cursor)}` : 'in the last 5 s'} · ${number(sum(failed))} in ${length() < 120 ? `${length()} s` : `${Math.round(length() / 60)} min`}`])
}

function show(id, numbers, text) {
  $(id).querySelector('p').replaceChildren(...text)
  $(id).querySelector('svg')?.remove()
  const most = Math.max(...numbers, 1)
  const points = numbers.map((n, x) => `${x} ${(44 - 42 * n / most).toFixed(1)}`)
  const x = cursor - start
  $(id).append(el('svg', { class: id === 'failed' && numbers.some(Boolean) ? 'chart bad' : 'chart', viewBox: `0 0 ${numbers.length - 1} 46`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    el('path', { d: `M-9 60V${points[0].split(' ')[1]}L${points.join('L')}H${numbers.length + 9}V60Z` }),
    cursor && el('line', { class: 'cursor', x1: x, x2: x, y1: 0, y2: 46 })))
}

const wins = (event) => event.rule?.split(',')[0] === 'Candidates 2' // raft.RuleWonElection

// again says how to play an election, which needs the one before it.
const again = (open) => el('details', { open }, el('summary', {}, 'replay this election'), 'Run this in a clone of dbdb:',
  el('pre', {}, `./bin/dbdb status --http ${location.host} -o json > night.json\nmake playground REPORT=night.json`))

function drawEvents() {
  const first = report.events.findLast(wins)
  const open = [...document.querySelectorAll('#story li:has([open])')].map((item) => item.dataset.at)
  const items = report.events.map((e) => {
    const at = String(Math.floor(e.at / 1e6))
    return el('li', { 'data-at': at, class: e.grave ? 'grave' : wins(e) && 'matters' },
      el('time', {}, clock(at)), el('span', {}, e.text, ' ', e.rule && el('code', {}, `[${e.rule}]`), wins(e) && e !== first && again(open.includes(at))))
  })
  const newest = `${report.events.length} ${report.events[0]?.at}`
  if ($('story').dataset.newest === newest) return // so that a selection stays
  $('story').dataset.newest = newest
  $('story').replaceChildren(...items)
}

// point shows a moment in all drawings.
function point(second) {
  const inside = report && second >= start && second <= report.to ? second : undefined
  if (inside === cursor) return
  cursor = inside
  drawNodes()
  drawRequests()
}

function pointed(event) {
  const drawing = event.target.closest?.('.lane, .chart')
  const item = event.target.closest?.('[data-at]')
  if (item) return point(Number(item.dataset.at))
  if (!drawing) return point()
  const { left, width } = drawing.getBoundingClientRect()
  point(Math.floor(start + (event.clientX - left) / width * length()))
}

// The arrow keys move by a second, or by ten with shift.
$('nodes').addEventListener('keydown', (event) => {
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key]
  if (event.key === 'Escape') point()
  if (!step || !report) return
  event.preventDefault()
  const next = (cursor ?? report.to) + step * (event.shiftKey ? 10 : 1)
  point(Math.max(start, Math.min(report.to, next)))
})
addEventListener('pointermove', pointed)
document.addEventListener('pointerleave', () => point())
update()
