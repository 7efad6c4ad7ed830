// This file draws the Timeline pane as SVG. Each server has a horizontal lane, time runs from left to
// right, and a message is an arrow between two lanes.
import { $, el, fill, rem, termColor } from './dom.js'
import { narratedStep, startsCluster } from './play.js'
import { inWords } from './words.js'

// markKinds lists the kinds of events that Picture.mark draws. Such an event may change the style of a
// server's lane, or add a symbol or a label to the lane.
const markKinds = ['rule', 'crashed', 'started', 'told']

// A round is a group of events that share one column of the timeline. A step may have several rounds.
// The field number is the index of the round's step.
const emptyRound = (number) => ({ number, messages: [], lost: [], marks: [] })

// rounds splits a step's events into rounds, each of which becomes a column of the timeline. Examples
// are one broadcast, or all replies to one server. A round is omitted if its messages had no effect on
// their receivers, but the result always has at least one round.
function rounds(step, number) {
  const all = []
  let round
  const startRound = () => {
    round = emptyRound(number)
    all.push(round)
  }
  for (const event of step.events) {
    if (event.k === 'received') {
      if (!round || !belongsTo(event, round)) startRound()
      // In a received event, event.at is the receiver, and event.to is the sender despite its name.
      round.messages.push({ from: event.to, to: event.at, label: event.label, term: event.term ?? 1 })
    } else if (event.k === 'lost') {
      if (!round || (round.lost[0] && round.lost[0].at !== event.at)) startRound()
      round.lost.push(event)
    } else if (markKinds.includes(event.k)) {
      if (!round) startRound()
      round.marks.push(event)
      // A message had an effect if a mark follows it. Applying an entry ("All Servers 1") does not
      // count.
      if (round.messages.length && event.rule !== 'All Servers 1') round.messages.at(-1).hadEffect = true
    }
  }
  if (step.cmd.startsWith('deliver') && all.length) return all // The user has asked for just these messages.
  const important = all.filter((r) => !r.messages.length || r.lost.length || r.messages.some((m) => m.hadEffect))
  if (important.length) return important
  return all.length ? [all[0]] : [emptyRound(number)]
}

// belongsTo reports whether a received message can join a round. The messages of a round have the same
// type, and either the same sender (event.to) or the same receiver (event.at).
function belongsTo(event, { messages }) {
  if (messages[0]?.label !== event.label) return false
  return messages.every((m) => m.from === event.to) || messages.every((m) => m.to === event.at)
}

// Picture builds the SVG elements of a timeline. SVG paints elements in document order, so Picture keeps
// a list for each layer. From bottom to top, the layers are columns, lines, arrows, marks and labels.
class Picture {
  // at is the index of the current step, and seen is that of the last step to draw. height is the height
  // of one server's row, and unit is the font size, both in pixels.
  constructor({ film, at, seen }, height, unit) {
    Object.assign(this, { film, height, unit, columns: [], lines: [], arrows: [], marks: [], labels: [] })
    // The timeline shows one cluster. It omits the setup: the command "cluster", and the quiet steps directly after it.
    const start = film.steps.findLastIndex((step, k) => k <= at && startsCluster(step))
    const indexAfter = (matches) => [...film.steps, null].findIndex((step, k) => k > start && (!step || matches(step)))
    const first = indexAfter((step) => !step.quiet)
    const end = indexAfter(startsCluster)
    const all = film.steps.slice(first, end).flatMap((step, k) => rounds(step, k + first))
    // totalRounds includes the unseen steps, so that the columns keep their width as the user advances.
    this.totalRounds = all.length
    this.rounds = all.filter((round) => round.number <= seen)
    // Each lane tracks three x coordinates. The lane's line has been drawn up to lane.from. lane.above
    // is the right edge of the last label above the line, and lane.below is the same for the labels
    // below.
    this.lanes = film.steps[Math.min(seen, end - 1)].servers.map((_, k) => {
      const { role, term } = film.steps[first - 1].servers[k] ?? { role: 'down', term: 1 }
      return { role, term, from: 0, above: 0, below: 0 }
    })
  }

  y(server) {
    return (server - 0.5) * this.height
  }

  // draw draws one column of the given width per round, starting at x = left. The argument "at" is the
  // index of the current step. draw returns two x coordinates: "now" is the right edge of the current
  // step, and "end" is the right edge of the last column.
  draw(width, at, left) {
    let now = left
    let order = 0 // order counts the rounds of the current step, which are animated in sequence.
    this.rounds.forEach((round, k) => {
      const start = left + k * width
      const isCurrent = round.number >= narratedStep() && round.number <= at
      if (round.number <= at) now = start + width
      this.column(round, start, width, isCurrent, isCurrent ? order : 0)
      if (isCurrent) order++
    })
    const end = left + this.rounds.length * width
    this.lanes.forEach((_, k) => this.extendLane(k + 1, end))
    return { now, end }
  }

  column({ number, messages, lost, marks }, x, width, isCurrent, order) {
    const { cmd, cuts } = this.film.steps[number]
    const end = x + width * (messages.length ? 0.66 : 0.2)
    const place = { x: x - width * 0.1, width, height: '100%' }
    this.columns.push(el('rect', { class: isCurrent ? 'column present' : 'column', 'data-go': number, ...place },
      el('title', {}, `${number}. ${inWords(cmd)}`)))
    for (const message of messages) this.message(message, x, end, isCurrent, order)
    for (const event of marks) this.mark(event, end, this.film.steps[number])
    if (lost.length) this.losses(lost, end)
    // A dotted line between two lanes marks a cut network link. It is drawn only if the lanes are
    // adjacent.
    for (const [from, to] of cuts) {
      const y = from * this.height
      if (to === from + 1) this.marks.push(el('line', { class: 'wall', x1: x, x2: x + width, y1: y, y2: y }))
    }
  }

  // extendLane draws a lane's line up to x, in the style of the lane's current role and term. Callers
  // must therefore call it before they change the role or the term. A server that is down has no line.
  extendLane(server, x) {
    const lane = this.lanes[server - 1]
    const y = this.y(server)
    if (lane.role !== 'down' && x > lane.from) {
      this.lines.push(el('line', { class: `lane ${lane.role}`, x1: lane.from, x2: x, y1: y, y2: y, stroke: termColor(lane.term) }))
    }
    lane.from = x
  }

  // message draws the arrow of a delivered message. style.css animates the arrows of the current step.
  message({ from, to, term, hadEffect }, left, right, isCurrent, order) {
    const end = this.y(to) - Math.sign(to - from) * 4
    const classes = ['message', !hadEffect && 'faint', isCurrent && 'present'].filter(Boolean).join(' ')
    const style = `--term:${termColor(term)};--delay:${Math.min(order, 8) * 0.2}s`
    this.arrows.push(el('g', { class: classes, style },
      el('line', { x1: left, y1: this.y(from), x2: right, y2: end, pathLength: 1 }),
      el('circle', { cx: right, cy: end, r: isCurrent ? 4.2 : 3 })))
  }

  // losses draws one server's lost messages as a short line with a cross. The line points up if all the
  // receivers' lanes are above the sender's lane.
  losses(lost, x) {
    const lane = this.lanes[lost[0].at - 1]
    const y = this.y(lost[0].at)
    const text = '✕'
    const isUp = lost.every(({ at, to }) => to < at)
    const side = isUp ? 'above' : 'below'
    const left = Math.max(x + this.unit * 0.3, lane[side])
    const stub = { x1: x, y1: y, x2: x + this.unit * 0.4, y2: y + this.unit * (isUp ? -0.75 : 0.75) }
    this.arrows.push(el('line', { class: 'lost', ...stub, stroke: termColor(lane.term) }))
    this.labels.push(el('text', { class: 'bad', x: left, y: y + this.unit * (isUp ? -0.9 : 1.5) }, text))
    lane[side] = left + text.length * this.unit * 0.6
  }

  // label writes a text near x, above or below a lane. It shifts the text right to avoid earlier labels.
  label(server, x, text, attributes) {
    const lane = this.lanes[server - 1]
    const width = text.length * this.unit * 0.48
    const side = lane.above <= x - width / 2 || lane.above <= lane.below ? 'above' : 'below'
    const left = Math.max(lane[side], x - width / 2, 2)
    lane[side] = left + width + this.unit * 0.7
    const y = this.y(server) + (side === 'above' ? -0.72 : 1.3) * this.unit
    this.labels.push(el('text', { ...attributes, x: left, y }, text))
  }

  symbol(server, x, text, attributes) {
    this.marks.push(el('text', { ...attributes, x, y: this.y(server), 'text-anchor': 'middle', dy: '.36em' }, text))
  }

  // mark draws an event whose kind is in markKinds, and updates the role and the term of its lane.
  mark({ k, at, rule, state, term, response }, x, step) {
    const lane = this.lanes[at - 1]
    if (!lane) return
    const command = step.cmd
    if (k === 'rule' && (state !== lane.role || term !== lane.term)) {
      this.extendLane(at, x)
      if (state === 'candidate') this.label(at, x, `term ${term}`, { fill: termColor(term) })
      if (state === 'leader') this.symbol(at, x, '◆', { class: 'crown', fill: termColor(term) })
      Object.assign(lane, { role: state, term })
    }
    if (rule === 'Leaders 2' && command.startsWith('set')) this.label(at, x, `${command.split(' ')[2]} ?`, { class: 'client' })
    if (command.startsWith('get') && rule === 'read round') this.label(at, x, 'read ?', { class: 'client' })
    if (rule === 'AppendEntries 3') this.label(at, x, 'deletes', { class: 'bad' })
    if (k === 'told') this.response(at, x, response, step)
    if (k === 'crashed') {
      this.extendLane(at, x)
      this.symbol(at, x, '✕', { class: 'crash' })
      lane.role = 'down'
    }
    if (k === 'started') Object.assign(lane, { role: 'follower', from: Math.max(x, lane.from) })
  }

  // response labels a lane with the response that a client or the operator received.
  response(at, x, { client: number, request, result }, { clients, servers }) {
    const { outcome, detail, harm } = clients[number - 1] ?? {}
    const { log, commit } = servers[at - 1]
    const isDone = result.startsWith('done')
    const isSkipped = log.slice(0, commit).some((entry) => entry.retry && request.startsWith(`retry ${entry.c} `))
    const isRead = outcome === 'acknowledged' && detail
    if (isRead && harm) this.label(at, x, `✕ gets ${detail}`, { class: 'client bad' })
    else if (isRead) this.label(at, x, `gets ${detail}`, { class: 'client good' })
    else if (isDone && isSkipped) this.label(at, x, `(${request} skipped)`, { class: 'client' })
    else if (isDone) this.label(at, x, `✓ ${request}`, { class: 'client good' })
    else this.label(at, x, `${request}: ${result}`, { class: 'client bad' })
  }
}

// columnWidth returns the largest of three fixed widths at which all columns fit into the available
// space. If none fits, it returns the smallest width. The widths are fixed so that adding a step rarely
// moves the existing columns.
function columnWidth(count, available, unit) {
  const widths = [3.4, 2.3, 1.5].map((w) => w * unit)
  return widths.find((w) => (count + 1.4) * w <= available) ?? widths.at(-1)
}

// ghost returns the dashed arrow of a message in flight. style.css shows it according to its emphasis.
function ghost(picture, { from, to, term }, x, width, emphasis) {
  const end = { x: x + width, y: picture.y(to) - Math.sign(to - from) * 5 }
  return el('g', { class: `ghost ${emphasis}`, style: `--term:${termColor(term || 1)}` },
    el('line', { x1: x + 3, y1: picture.y(from), x2: end.x, y2: end.y }), el('circle', { cx: end.x, cy: end.y, r: 3.4 }))
}

const emptyText = 'Press Next.'

// drawLanes draws all steps that the user has seen, and dims the steps after the current one. The set
// expected holds the IDs of the messages that the Next button would deliver.
export function drawLanes({ film, at, seen }, expected) {
  const { servers, way: inFlight } = film.steps[at]
  const unit = rem()
  const height = Math.round(Math.max(2.7, 11 / servers.length) * unit)
  const box = $('scroll')
  const picture = new Picture({ film, at, seen }, height, unit)
  const width = columnWidth(picture.totalRounds, box.clientWidth, unit)
  const { now, end } = picture.draw(width, at, unit * 0.6)
  const total = Math.max(box.clientWidth, end + width * 1.2, ...picture.lanes.flatMap((lane) => [lane.above, lane.below]))
  // After a safety check has failed, a red circle marks the first server named in the failure's
  // description.
  const breach = at === (film.broken?.step ?? film.steps.length - 1) && film.broken?.detail.match(/n(\d+)/)
  const border = (k) => el('line', { class: 'border', x1: 0, x2: total, y1: k * height + 0.5, y2: k * height + 0.5 })
  const emphasis = ({ id, label }) => {
    if (at !== seen) return ''
    if (expected.has(id)) return 'expected'
    return label.startsWith('Heartbeat') ? '' : 'waiting'
  }
  fill('lanes', picture.columns, servers.map((_, k) => border(k)),
    picture.lines, picture.arrows, picture.marks,
    el('line', { class: 'present', x1: now, x2: now, y1: 0, y2: '100%' }),
    picture.labels,
    now < end && el('rect', { class: 'later', x: now, width: end - now + 4, height: '100%' }),
    breach && el('circle', { class: 'breach', cx: now, cy: picture.y(breach[1]), r: unit }),
    !picture.rounds.length && el('text', { class: 'empty', x: now + 2 * unit, y: height * 0.5, dy: '.35em' }, emptyText),
    inFlight.map((m) => ghost(picture, m, now, width, emphasis(m))))
  $('lanes').setAttribute('width', total)
  $('lanes').setAttribute('height', servers.length * height)
  fill('names', servers.map((server) => el('span', { style: `height:${height}px` }, server.name)))
  const room = 5 * unit // The labels of the current step reach beyond its column.
  const isHidden = now + room > box.scrollLeft + box.clientWidth || now < box.scrollLeft + width
  if (isHidden) box.scrollLeft = now - box.clientWidth + room + width
}

// thumbnail returns a small timeline of a whole film, without labels, for a card on the start page.
export function thumbnail(film) {
  const last = film.steps.length - 1
  const picture = new Picture({ film, at: last, seen: last }, 16, 0)
  picture.draw(210 / Math.max(6, picture.totalRounds), -1, 2)
  const crashes = picture.marks.filter((mark) => mark.matches('.crash'))
  return el('svg', { class: 'thumbnail', viewBox: `0 0 214 ${picture.lanes.length * 16}`, 'aria-hidden': true },
    picture.lines, picture.arrows, crashes)
}
