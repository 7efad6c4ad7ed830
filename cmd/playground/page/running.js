// This file draws the controls and the commentary of Play.
import { canRun, isAtLimit, limitText, slowdown, tickMillis } from './clock.js'
import { $, el } from './dom.js'
import { lastStep, play } from './play.js'
import { importance, inWords, mergedEvents, sentence } from './words.js'

// The commentary adds whole steps until it has this many lines.
const enoughLines = 6

export const timeOf = (step) => `${(step.clock * tickMillis / 1000).toFixed(2)} s`

function describeOutcome({ request, server, outcome, detail }) {
  const subject = `the request “${request}” at n${server}`
  if (outcome === 'acknowledged') return `${subject} is acknowledged`
  if (outcome === 'rejected') return `${subject} is rejected, and has no effect`
  const news = detail.endsWith('crashed') ? `${subject} gets no reply` : `n${server} replies “unknown” to “${request}”`
  if (request.startsWith('read')) return news // A read leaves no entry that could commit.
  return `${news}: the client cannot tell whether another server has a copy that may still commit. Lesson 10 shows how to retry safely`
}

// sentencesOf returns the sentences that sum up a step. It adds no reason to an event, because a core may have broken
// the event's rule. The reasons come from tests/sim/play/accounts.go, which checks them.
export function sentencesOf(step, before) {
  // Without a clock, there is time to read how a log is repaired, too.
  const isRepair = (e) => play.mode === 'manual' && step.cmd.startsWith('deliver') && ['Leaders 3 failure', 'AppendEntries 4'].includes(e.rule)
  const isDecision = (e) => isRepair(e) || e.account || importance(e) > 4
  const hasEnded = ({ outcome }, k) => outcome !== 'waiting' && outcome !== before.clients[k]?.outcome
  const isToldByItsEvents = /^(run|timeout) /.test(step.cmd) && !(step.idle && play.mode === 'manual')
  return [
    ...(isToldByItsEvents || step.answer ? [] : [inWords(step.cmd)]),
    ...mergedEvents(step).filter(isDecision).map((e) => `${e.who} ${e.account?.text ?? e.text}`),
    ...step.clients.filter(hasEnded).map(describeOutcome),
  ]
}

// commentary lists the latest decisions, the newest first. style.css shows them in reverse, so that the newest stays in view at the bottom.
function commentary({ film: { steps }, at }) {
  const lines = []
  for (let k = at; k > 0 && lines.length < enoughLines; k--) {
    const line = (text) => el('li', {}, el('time', {}, timeOf(steps[k])), el('span', {}, sentence(text)))
    lines.push(...sentencesOf(steps[k], steps[k - 1]).reverse().map(line))
  }
  return el('ol', { id: 'commentary' }, lines)
}

// runningNarration returns the paragraphs of the narration pane. The headline comes from cmd/playground/filming/headline.go.
export function runningNarration() {
  const { headline: [headline, aside], way: inFlight } = play.film.steps[play.at]
  const again = el('a', { href: play.isOwn ? '#own/run' : '#run' }, 'start afresh')
  if (isAtLimit()) return el('p', { role: 'alert' }, limitText, ' Step back, or ', again, '.')
  const replay = play.mode === 'running' ? 'This is a replay of the recorded steps.' : 'Play replays the recorded steps.'
  return [
    el('p', { class: 'headline' }, headline),
    aside && el('p', { class: 'reason' }, aside),
    inFlight.some((m) => m.stale) && el('p', { class: 'reason' }, 'Pale messages are from an older term, so their receivers must reject or ignore them.'),
    play.at < lastStep() && el('p', { class: 'reason' }, `${replay} Any action of yours replaces them.`),
    commentary(play),
  ]
}

export function drawControls() {
  // Without random timeouts, all servers would time out together for ever.
  const couldRun = !play.source && !play.puzzle && play.film.steps[0].cmd.includes('random-timeouts')
  $('toggle').hidden = play.mode === 'manual' && !couldRun
  $('toggle').textContent = play.mode === 'running' ? 'Pause' : '▶ Play'
  $('toggle').disabled = !canRun()
  if (play.mode !== 'manual' && canRun()) $('on').disabled = false
  $('slowdown').textContent = `${slowdown()}× slower`
}
