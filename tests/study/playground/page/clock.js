// This file makes time pass in the running view. It only decides when the next tick is due: the tick
// itself is the command "run 1", which the Go code executes like any other command.
import { $ } from './dom.js'
import { isViolated, lastStep, play, runTick } from './play.js'

export const tickMillis = 10
export const longestTimeoutTicks = 30
// Taking another course replays the whole script. These limits keep that quick, and keep links short.
const maxTicks = 12000
const maxSteps = 600
export const limitText = `A run ends after ${maxTicks * tickMillis / 1000} s on the servers’ clocks, or after ${maxSteps} steps.`

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

// phase is the fraction of the current tick that has passed.
let phase = 0

// slowdown returns how many times slower than real time the servers run.
export const slowdown = () => [150, 80, 40, 15, 5][$('speed').value]

export const isAtLimit = () => play.film.steps[play.at].clock >= maxTicks || play.at >= maxSteps
export const canRun = () => !isAtLimit() && !isViolated()

// visiblePhase returns how far the picture is ahead of the current step, as a fraction of a tick.
export const visiblePhase = () => (play.isRunning && !reducedMotion.matches ? Math.min(phase, 1) : 0)

// tick executes the tick that is due. It returns 'idle' if only timers and messages have moved.
async function tick() {
  if (play.isRunning) await runTick()
  phase = 0
  play.isRunning &&= canRun()
  if (play.isRunning && play.film.steps[lastStep()].idle) return 'idle'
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
    if (play.isRunning && !isPending) {
      phase += (now - previous) / (tickMillis * slowdown())
      drawFrame()
      isPending = phase >= 1
      if (isPending) enqueue(tick).then(() => { isPending = false })
    }
    previous = now
    requestAnimationFrame(frame)
  })
}
