// Draws the SVG parts of the page: the time axis, each node's lane, and the request charts.
import { el } from './dom.js'
import { describeSpan, spanLabel } from './figures.js'
import { clock } from './format.js'

// These sizes are in pixels, and match style.css.
const narrowScreenWidth = 860
const axisBaseline = 21
const chartHeight = 46
const labelCharWidth = 7

// termClass cycles through the colors t2 to t7 of style.css. The terms before the first election are gray.
function termClass(term) {
  if (term < 2) return 't1'
  return `t${2 + (term - 2) % 6}`
}

function verticalLine(className, x, height = '100%') {
  return el('line', { class: className, x1: x, x2: x, y1: 0, y2: height })
}

export function drawAxisLabels(timeline, width) {
  const { times, step } = timeline.ticks(width)
  const labels = times.map((time) => {
    const text = step < 60 ? clock(time) : clock(time).slice(0, 'hh:mm'.length)
    return el('text', { x: timeline.percent(time), y: axisBaseline, 'text-anchor': 'middle' }, text)
  })
  if (timeline.cursor) labels.push(drawCursorLabel(timeline))
  return labels
}

function drawCursorLabel(timeline) {
  const fraction = timeline.fraction(timeline.cursor)
  let anchor = 'middle'
  if (fraction < 0.1) anchor = 'start'
  if (fraction > 0.9) anchor = 'end'
  const x = timeline.percent(timeline.cursor)
  return el('text', { class: 'cursor', x, y: axisBaseline, 'text-anchor': anchor }, clock(timeline.cursor))
}

// drawLane draws a node's history. Each span is a line, which style.css styles by state and term.
export function drawLane(report, node, timeline, width) {
  const y = innerWidth > narrowScreenWidth ? 39 : 32
  const descriptions = node.lane.map((span) => describeSpan(report, node, span))
  const lane = el('svg', { class: 'lane', role: 'img', 'aria-label': descriptions.join('; ') })
  for (const time of timeline.ticks(width).times) {
    lane.append(verticalLine('tick', timeline.percent(time)))
  }
  for (const [i, span] of node.lane.entries()) {
    const [stateClass] = span.state.split(' ')
    const x1 = timeline.percent(span.from)
    const x2 = timeline.percent(span.to + 1)
    const tooltip = el('title', {}, descriptions[i])
    lane.append(el('line', { class: `${stateClass} ${termClass(span.term)}`, x1, x2, y1: y, y2: y }, tooltip))
  }
  for (const { span, text, x } of placeLabels(report, node, timeline, width)) {
    const className = span.state === 'down' ? 'down-label' : termClass(span.term)
    lane.append(el('text', { x, y: y - 12, class: className }, text))
  }
  if (timeline.cursor) lane.append(verticalLine('cursor', timeline.percent(timeline.cursor)))
  return lane
}

// placeLabels places a lane's labels from right to left, so that the newest labels get room first.
// It drops a label that a newer label would push too far from its span.
function placeLabels(report, node, timeline, width) {
  const gap = 6
  const maxShift = 24
  const labels = []
  let rightLimit = width
  for (const span of node.lane.toReversed()) {
    const text = spanLabel(report, node, span)
    if (!text) continue
    const spanX = timeline.fraction(span.from) * width
    const x = Math.min(spanX, rightLimit - labelCharWidth * text.length)
    const isPushedAway = labels.length > 0 && x < spanX - maxShift
    if (x < 0 || isPushedAway) continue
    labels.push({ span, text, x })
    rightLimit = x - gap
  }
  return labels
}

// drawChart draws a count for each second of the timeline. One unit of x is a second.
export function drawChart({ counts, level }, timeline) {
  const chart = el('svg', {
    class: level ? `chart ${level}` : 'chart',
    viewBox: `0 0 ${counts.length - 1} ${chartHeight}`,
    preserveAspectRatio: 'none',
    'aria-hidden': 'true',
  })
  chart.append(el('path', { d: areaPath(counts) }))
  if (timeline.cursor) chart.append(verticalLine('cursor', timeline.cursor - timeline.first, chartHeight))
  return chart
}

// areaPath closes the area outside the chart, so that only its top edge shows a stroke.
function areaPath(counts) {
  const padding = 2
  const zeroY = chartHeight - padding
  const range = chartHeight - 2 * padding
  const peak = Math.max(...counts, 1)
  const ys = counts.map((count) => (zeroY - range * count / peak).toFixed(1))
  const topEdge = ys.map((y, x) => `L${x} ${y}`).join('')
  const left = -9
  const right = counts.length + 9
  const bottom = chartHeight + 14
  return `M${left} ${bottom}V${ys[0]}${topEdge}H${right}V${bottom}Z`
}
