// This file makes time pass in Play. It only decides when the next tick is due: the tick itself is the
// command "run 1", which the Go code executes like any other command.
import { $ } from './dom.js'
import { isViolated, lastStep, pause, play, runTick } from './play.js'

export const tickMillis = 10
export const longestTimeoutTicks = 30
// Taking another course replays the whole script. These limits keep that quick, and keep links short.
const maxTicks = 12000
const maxSteps = 600
export const limitText = `A run ends after ${maxTicks * tickMillis / 1000} s on the servers’ clocks, or after ${maxSteps} steps.`

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

// clientMillis is how long a client's request takes to reach its server, as style.css animates it.
const clientMillis = 700

// phase is the fraction of the current tick that has passed. It is negative while the clock waits.
let phase = 0

// slowdown returns how many times slower than real time the servers run.
export const slowdown = () => [150, 80, 40, 15, 5][$('speed').value]

export const isAtLimit = () => play.film.steps[play.at].clock >= maxTicks || play.at >= maxSteps
export const canRun = () => !isAtLimit() && !isViolated()

// visiblePhase returns how far the picture is ahead of the current step, as a fraction of a tick.
export const visiblePhase = () => (play.mode === 'running' && !reducedMotion.matches ? Math.max(0, Math.min(phase, 1)) : 0)

// awaitClient stops the clock while the request of a new client travels, so that the servers react after it.
export function awaitClient() {
  const { film: { steps }, at } = play
  if (steps[at].clients.length > steps[at - 1]?.clients.length) phase = -clientMillis / (tickMillis * slowdown())
}

// tick executes the tick that is due. It returns 'idle' if only timers and messages have moved. A replay
// pauses at the end of the recording.
async function tick() {
  const isReplay = play.at < lastStep()
  if (play.mode === 'running') await runTick()
  phase = 0
  const endsReplay = isReplay && play.at === lastStep()
  if (endsReplay || !canRun()) pause()
  if (play.mode === 'running' && play.film.steps[play.at].idle) return 'idle'
}

// runToNextDecision gives up after an election timeout, because a healthy cluster stays idle for ever.
export async function runToNextDecision() {
  for (let k = 0; k < longestTimeoutTicks && canRun(); k++) {
    await runTick()
    if (!play.film.steps[play.at].idle) return
  }
}

// startClock calls drawFrame for each frame while the servers run, and passes each tick to enqueue. At
// most one tick is pending, so a slow machine, a breakpoint or a hidden tab builds up no backlog.
export function startClock(enqueue, drawFrame) {
  let previous = 0
  let isPending = false
  requestAnimationFrame(function frame(now) {
    if (play.mode === 'running' && !isPending) {
      phase += (now - previous) / (tickMillis * slowdown())
      drawFrame()
      isPending = phase >= 1
      if (isPending) enqueue(tick).then(() => { isPending = false })
    }
    previous = now
    requestAnimationFrame(frame)
  })
}
