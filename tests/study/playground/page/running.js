// This file draws the controls and the commentary of the running view. network.js draws its picture.
import { canRun, isAtLimit, limitText, slowdown, tickMillis } from './clock.js'
import { $, el } from './dom.js'
import { play } from './play.js'
import { importance, inWords, mergedEvents, sentence } from './words.js'

const maxLines = 7

export const timeOf = (step) => `${(step.clock * tickMillis / 1000).toFixed(2)} s`

// describeEvent adds the cause to the events that decide an election or a commit.
function describeEvent({ rule, who, text, term, at }, step) {
  const majority = `a majority, at least ${step.servers[at - 1].quorum} of ${step.servers.length},`
  if (rule === 'Candidates 1') return `${who} times out, votes for itself in term ${term}, and requests votes`
  if (rule === 'Candidates 2') return `${who} ${text}: ${majority} has voted for it`
  if (rule === 'RequestVote 2') return `${who} ${text}, which asked first and whose log is not behind`
  if (rule === 'Leaders 4') return `${who} ${text}: a majority has it`
  return `${who} ${text}`
}

// headlines returns the sentences that sum up a step.
function headlines(step, before) {
  if (!step.cmd.startsWith('run ')) return [inWords(step.cmd)]
  const isDeposed = (server, k) => before.servers[k].role === 'leader' && server.term > before.servers[k].term
  const isHeadline = (e) => importance(e) > 4 && e.rule !== 'RequestVote 2 refused'
  const refusals = step.why.filter((why) => why.includes('does not vote'))
  return [
    ...step.servers.filter(isDeposed).map(({ name, term }) => `${name} learns of term ${term}, and steps down`),
    ...mergedEvents(step).filter(isHeadline).map((e) => describeEvent(e, step)),
    ...refusals.slice(0, 1),
  ]
}

// commentary lists the latest decisions, the newest first.
function commentary({ film: { steps }, at }) {
  const lines = []
  for (let k = at; k > 0 && lines.length < maxLines; k--) {
    const line = (text) => el('li', {}, el('time', {}, timeOf(steps[k])), el('span', {}, sentence(text)))
    lines.push(...headlines(steps[k], steps[k - 1]).reverse().map(line))
  }
  return el('ol', { id: 'commentary' }, lines.slice(0, maxLines))
}

function advice({ servers, cuts }) {
  if (!play.isRunning) return 'Paused. Back and Next show each decision. Play, or any action, replaces the later steps.'
  const up = servers.filter((s) => s.role !== 'down')
  const leaders = up.filter((s) => s.role === 'leader')
  if (up.length <= servers.length / 2) return 'Without a majority, no election and no write can succeed. Start a server.'
  if (leaders.length > 1) return 'The leader of the older term has not heard of the election. It can commit nothing.'
  const isLeaderCutOff = cuts.some(([from]) => servers[from - 1] === leaders[0])
  if (isLeaderCutOff) return `Heartbeats from ${leaders[0].name} cross no cut link. Only a majority can elect or commit.`
  if (leaders.length) return `Heartbeats from ${leaders[0].name} refill the timers. Write to it, or crash it.`
  return 'There is no leader. The first server whose timer runs out requests votes.'
}

// runningNarration returns the paragraphs of the narration pane. Once the user steps, the code pane replaces
// the commentary if the step has a rule to show.
export function runningNarration() {
  const step = play.film.steps[play.at]
  if (isAtLimit()) return el('p', { role: 'alert' }, limitText, ' Step back, or ', el('a', { href: '#run' }, 'start afresh'), '.')
  if (showsCode()) return step.why[0] && el('p', { class: 'reason' }, sentence(step.why[0]))
  return [el('p', { class: 'advice' }, advice(step)), commentary(play)]
}

export const showsCode = () => play.isStepping && play.at > 0 && play.film.steps[play.at].events.some((e) => e.src)

export function drawControls() {
  $('toggle').textContent = play.isRunning ? 'Pause' : '▶ Play'
  $('toggle').disabled = !canRun()
  if (play.inRunningView && canRun()) $('on').disabled = false
  $('slowdown').textContent = `${slowdown()}× slower`
  // Without random timeouts, all servers would time out together for ever.
  $('switch').hidden = Boolean(play.source || play.puzzle) || !play.film.steps[0].cmd.includes('random-timeouts')
  $('switch').textContent = play.inRunningView ? 'timeline' : 'running view'
}
