// Polls the cluster's report, and redraws the page when a report arrives or the cursor moves.
import { fetchReport } from './api.js'
import { $ } from './dom.js'
import { showEvents, showHeader, showNodes, showRequests, showTokenRejected, showUnreachable } from './panels.js'
import { Timeline } from './timeline.js'
import { TokenError } from './token.js'

let report // the latest response of /v1/cluster
const timeline = new Timeline()

async function poll() {
  try {
    report = await fetchReport()
  } catch (error) {
    document.body.classList.add('outdated')
    if (error instanceof TokenError) showTokenRejected(report)
    else showUnreachable(report)
    return
  } finally {
    setTimeout(poll, document.hidden ? 5000 : 1000)
  }
  document.body.classList.remove('outdated')
  timeline.fit(report)
  showHeader(report)
  showNodes(report, timeline)
  showRequests(report, timeline)
  showEvents(report)
}

// moveCursor marks a second in all lanes and charts. A second outside the timeline hides the cursor.
function moveCursor(second) {
  const cursor = timeline.contains(second) ? second : undefined
  if (cursor === timeline.cursor) return
  timeline.cursor = cursor
  showNodes(report, timeline)
  showRequests(report, timeline)
}

const hideCursor = () => moveCursor(undefined)

function secondUnderPointer({ target, clientX }) {
  const eventItem = target.closest?.('[data-at]')
  if (eventItem) return Number(eventItem.dataset.at)
  const drawing = target.closest?.('.lane, .chart')
  if (!drawing) return undefined
  const { left, width } = drawing.getBoundingClientRect()
  return timeline.secondAt((clientX - left) / width)
}

function onKeyDown(event) {
  if (event.key === 'Escape') hideCursor()
  const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key]
  if (!direction || !report) return
  event.preventDefault()
  const seconds = event.shiftKey ? 10 : 1
  const current = timeline.cursor ?? timeline.last
  moveCursor(timeline.clamp(current + direction * seconds))
}

$('nodes').addEventListener('keydown', onKeyDown)
addEventListener('pointermove', (event) => moveCursor(secondUnderPointer(event)))
document.addEventListener('pointerleave', hideCursor)
poll()
