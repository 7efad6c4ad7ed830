// What happened: a lane for each server, with time from left to right.
import { $, colour, el, fill, rem } from './dom.js'
import { told } from './play.js'
import { inWords } from './words.js'

const drawn = ['rule', 'crashed', 'started', 'told']
const emptyRound = (number) => ({ number, messages: [], lost: [], marks: [] })

// rounds groups the events of a step into columns: one broadcast, or all answers to one server. What
// changed nothing gets a column only if the step has nothing else.
function rounds(step, number) {
  const all = []
  let round
  const begin = () => all.push((round = emptyRound(number)))
  for (const event of step.events) {
    if (event.k === 'received') {
      if (!round || !belongs(event, round)) begin()
      round.messages.push({ from: event.to, to: event.at, label: event.label, term: termOf(event.text) })
    } else if (event.k === 'lost') {
      if (!round || (round.lost[0] && round.lost[0].at !== event.at)) begin()
      round.lost.push(event)
    } else if (drawn.includes(event.k)) {
      if (!round) begin()
      round.marks.push(event)
      if (round.messages.length && event.rule !== 'All Servers 1') round.messages.at(-1).matters = true
    }
  }
  const important = all.filter((r) => !r.messages.length || r.lost.length || r.messages.some((m) => m.matters))
  if (important.length) return important
  return all.length ? [all[0]] : [emptyRound(number)]
}

function belongs(event, { messages }) {
  if (messages[0]?.label !== event.label) return false
  return messages.every((m) => m.from === event.to) || messages.every((m) => m.to === event.at)
}

const termOf = (text) => Number(text.match(/term (\d+)/)?.[1] ?? 1)

// Picture collects the parts of the drawing, so that lines lie below marks, and marks below labels.
class Picture {
  constructor(film, seen, height, unit) {
    Object.assign(this, { film, height, unit, columns: [], lines: [], arrows: [], marks: [], labels: [] })
    const first = Math.max(1, film.steps.findIndex((step, k) => k && !step.quiet)) // what leads to it is not drawn
    const all = film.steps.slice(first).flatMap((step, k) => rounds(step, k + first))
    this.length = all.length // with those that are not drawn yet: so nothing moves when they are
    this.rounds = all.filter((round) => round.number <= seen)
    this.lanes = film.steps[seen].servers.map((_, k) => {
      const { role, term } = film.steps[first - 1].servers[k] ?? { role: 'down', term: 1 }
      return { role, term, from: 0, above: 0, below: 0 }
    })
  }

  y(server) {
    return (server - 0.5) * this.height
  }

  // draw draws all columns, and returns where the steps until at end, and where all end.
  draw(width, at, left) {
    let now = left
    let order = 0 // of the rounds of the present step
    this.rounds.forEach((round, k) => {
      const start = left + k * width
      const isNow = round.number >= told() && round.number <= at
      if (round.number <= at) now = start + width
      this.column(round, start, width, isNow, isNow ? order++ : 0)
    })
    const end = left + this.rounds.length * width
    this.lanes.forEach((_, k) => this.stretch(k + 1, end))
    return { now, end }
  }

  column({ number, messages, lost, marks }, x, width, isNow, order) {
    const { cmd, cuts } = this.film.steps[number]
    const end = x + width * (messages.length ? 0.66 : 0.2)
    const place = { x: x - width * 0.1, width, height: '100%' }
    this.columns.push(el('rect', { class: isNow ? 'column present' : 'column', 'data-go': number, ...place },
      el('title', {}, `${number}. ${inWords(cmd)}`)))
    for (const message of messages) this.message(message, x, end, isNow, order)
    for (const event of marks) this.mark(event, end, cmd)
    if (lost.length) this.losses(lost, end)
    for (const [from, to] of cuts) { // a wall stands between neighbours that cannot hear each other
      const y = from * this.height
      if (to === from + 1) this.marks.push(el('line', { class: 'wall', x1: x, x2: x + width, y1: y, y2: y }))
    }
  }

  // stretch draws a lane until x, as it was until then.
  stretch(server, x) {
    const lane = this.lanes[server - 1]
    const y = this.y(server)
    if (lane.role !== 'down' && x > lane.from) {
      this.lines.push(el('line', { class: `lane ${lane.role}`, x1: lane.from, x2: x, y1: y, y2: y, stroke: colour(lane.term) }))
    }
    lane.from = x
  }

  // message draws an arrow. Those of the present step fly one round after the other.
  message({ from, to, term, matters }, left, right, isNow, order) {
    const end = this.y(to) - Math.sign(to - from) * 4
    const looks = ['message', !matters && 'faint', isNow && 'present'].filter(Boolean).join(' ')
    const style = `--term:${colour(term)};--delay:${Math.min(order, 8) * 0.2}s`
    this.arrows.push(el('g', { class: looks, style },
      el('line', { x1: left, y1: this.y(from), x2: right, y2: end, pathLength: 1 }),
      el('circle', { cx: right, cy: end, r: isNow ? 4.2 : 3 })))
  }

  losses(lost, x) {
    const lane = this.lanes[lost[0].at - 1]
    const y = this.y(lost[0].at)
    const text = `✕${lost.length > 1 ? lost.length : ''}`
    const isUp = lost.every(({ at, to }) => to < at) // towards where they should have arrived
    const side = isUp ? 'above' : 'below'
    const left = Math.max(x + this.unit * 0.3, lane[side])
    const stub = { x1: x, y1: y, x2: x + this.unit * 0.4, y2: y + this.unit * (isUp ? -0.75 : 0.75) }
    this.arrows.push(el('line', { class: 'lost', ...stub, stroke: colour(lane.term) }))
    this.labels.push(el('text', { class: 'bad', x: left, y: y + this.unit * (isUp ? -0.9 : 1.5) }, text))
    lane[side] = left + text.length * this.unit * 0.6
  }

  // label writes beside a lane, where nothing else is written.
  label(server, x, text, attributes) {
    const lane = this.lanes[server - 1]
    const width = text.length * this.unit * 0.48
    const side = lane.above <= x - width / 2 || lane.above <= lane.below ? 'above' : 'below'
    const left = Math.max(lane[side], x - width / 2, 2)
    lane[side] = left + width + this.unit * 0.3
    const y = this.y(server) + (side === 'above' ? -0.72 : 1.3) * this.unit
    this.labels.push(el('text', { ...attributes, x: left, y }, text))
  }

  symbol(server, x, text, attributes) {
    this.marks.push(el('text', { ...attributes, x, y: this.y(server), 'text-anchor': 'middle', dy: '.36em' }, text))
  }

  mark({ k, at, rule, state, term, text }, x, command) {
    const lane = this.lanes[at - 1]
    if (!lane) return
    if (k === 'rule' && (state !== lane.role || term !== lane.term)) {
      this.stretch(at, x)
      if (state === 'candidate') this.label(at, x, `term ${term}`, { fill: colour(term) })
      if (state === 'leader') this.symbol(at, x, '◆', { class: 'crown', fill: colour(term) })
      Object.assign(lane, { role: state, term })
    }
    if (rule === 'Leaders 2' && command.startsWith('set')) this.label(at, x, `${command.split(' ')[2]} ?`, { class: 'client' })
    if (rule === 'AppendEntries 3') this.label(at, x, 'deletes', { class: 'bad' })
    if (k === 'told') this.answer(at, x, text)
    if (k === 'crashed') {
      this.stretch(at, x)
      this.symbol(at, x, '✕', { class: 'crash' })
      lane.role = 'down'
    }
    if (k === 'started') Object.assign(lane, { role: 'follower', from: Math.max(x, lane.from) })
  }

  // answer draws what a client hears, from a text as "client: set x=1 at n1: done at 3".
  answer(at, x, text) {
    const [, name, asked, heard] = text.match(/^\w+: (\w+) (.*) at \S+: (.*)$/) ?? []
    const what = ['set', 'get'].includes(name) ? asked : `${name} ${asked}`
    if (/^done/.test(heard)) this.label(at, x, `✓ ${what}`, { class: 'client good' })
    else if (name === 'get') this.label(at, x, `${asked} is ${heard}`, { class: 'client good' })
    else this.label(at, x, `${what}: ${heard}`.replace('outcome ', ''), { class: 'client bad' })
  }
}

// columnWidth is one of three, so that the drawing seldom moves.
function columnWidth(count, room, unit) {
  return [3.4, 2.3, 1.5].map((w) => w * unit).find((w) => (count + 1.4) * w <= room) ?? 1.5 * unit
}

// ghost is a message under way. It shows if it comes next, or while its button is touched.
function ghost(picture, { id, from, to, term }, x, width, isNext) {
  const end = { x: x + width, y: picture.y(to) - Math.sign(to - from) * 5 }
  return el('g', { class: isNext ? 'ghost expected' : 'ghost', 'data-message': id, style: `--term:${colour(term || 1)}` },
    el('line', { x1: x + 3, y1: picture.y(from), x2: end.x, y2: end.y }), el('circle', { cx: end.x, cy: end.y, r: 3.4 }))
}

const empty = 'Nothing has happened yet. Press Next.'

// drawLanes draws all steps that were seen; those after the present one are pale.
export function drawLanes({ film, at, seen }, height, expected) {
  const { servers, way } = film.steps[at]
  const unit = rem()
  const box = $('scroll')
  const picture = new Picture(film, seen, height, unit)
  const width = columnWidth(picture.length, box.clientWidth, unit)
  const { now, end } = picture.draw(width, at, unit * 0.6)
  const total = Math.max(box.clientWidth, end + width * 1.2)
  const breach = at === film.steps.length - 1 && film.broken?.detail.match(/n(\d+)/)
  const border = (k) => el('line', { class: 'border', x1: 0, x2: total, y1: k * height + 0.5, y2: k * height + 0.5 })
  fill('lanes', picture.columns, servers.map((_, k) => border(k)),
    picture.lines, picture.arrows, picture.marks, picture.labels,
    now < end && el('rect', { class: 'later', x: now, width: end - now + 4, height: '100%' }),
    el('line', { class: 'present', x1: now, x2: now, y1: 0, y2: '100%' }),
    breach && el('circle', { class: 'breach', cx: now, cy: picture.y(breach[1]), r: unit }),
    !picture.rounds.length && el('text', { class: 'empty', x: now + 2 * unit, y: height * 0.5, dy: '.35em' }, empty),
    way.map((m) => ghost(picture, m, now, width, at === seen && expected.has(m.id))))
  $('lanes').setAttribute('width', total)
  $('lanes').setAttribute('height', servers.length * height)
  fill('names', servers.map((server) => el('span', {}, server.name)))
  const isHidden = now + width * 1.3 > box.scrollLeft + box.clientWidth || now < box.scrollLeft + width
  if (isHidden) box.scrollLeft = now - box.clientWidth + width * 3
}

// thumbnail is a small drawing of a film.
export function thumbnail(film) {
  const picture = new Picture(film, film.steps.length - 1, 16, 0)
  picture.draw(210 / Math.max(6, picture.length), -1, 2)
  const crashes = picture.marks.filter((mark) => mark.matches('.crash'))
  return el('svg', { class: 'thumbnail', viewBox: `0 0 214 ${picture.lanes.length * 16}`, 'aria-hidden': true },
    picture.lines, picture.arrows, crashes)
}
