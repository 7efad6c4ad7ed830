// @ts-check
// This file animates a step that delivers its messages in several waves (see startWaves in play.js). The user can
// also step through the waves.
import { shownDecisions } from './decisions.js'
import { $ } from './dom.js'
import { endWaves, narratedStep, play, reducedMotion, startWaves } from './play.js'

// In each wave, the picture stands still for the reader, and then the messages travel. A decision takes longer to read.
const restMillis = 300
const readMillis = 1600
const travelMillis = 600

let frame = 0

const playsByItself = () => play.waves?.due === Infinity

// stepThroughWaves rewinds the narrated step to its first wave, pauses the waves, or asks for one more wave.
export function stepThroughWaves() {
  if (!play.waves) startWaves(narratedStep(), 0)
  else if (playsByItself()) play.waves.due = 0
  else play.waves.due++
}

export function drawWaveButton() {
  const labelInWaves = playsByItself() ? 'Pause' : 'Next wave'
  $('wave').textContent = play.waves ? labelInWaves : 'Step through'
  $('wave').hidden = play.mode !== 'manual' || !(play.waves || play.film.steps[narratedStep()].waves)
}

/**
 * playWave moves the messages of the next wave, and then shows what they have caused.
 * @param {() => void} draw redraws all panes, and calls playWave again unless the waves have ended
 * @param {(share: number) => void} drawTravel draws the messages after a share of their way
 */
export function playWave(draw, drawTravel) {
  cancelAnimationFrame(frame)
  const { waves } = play
  if (waves.due === 0) return
  const isFirst = play.at < waves.at
  const rest = shownDecisions().length > 0 ? readMillis : restMillis
  const start = performance.now() + (playsByItself() && !isFirst ? rest : 0)
  frame = requestAnimationFrame(function move(now) {
    if (play.waves !== waves) return // An action of the user has ended the waves.
    const share = Math.max(now - start, 0) / travelMillis
    if (share < 1 && !reducedMotion.matches) {
      if (share > 0) drawTravel(share)
      frame = requestAnimationFrame(move)
      return
    }
    waves.due--
    play.at++
    play.seen = play.at
    if (play.film.steps[play.at].waves) endWaves() // This is the real step.
    draw()
  })
}
