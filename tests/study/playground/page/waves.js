// @ts-check
// This file animates a step that delivers its messages in several waves (see startWaves in play.js).
import { shownDecisions } from './decisions.js'
import { endWaves, play } from './play.js'

// In each wave, the picture stands still for the reader, and then the messages travel. A decision takes longer to read.
const restMillis = 300
const readMillis = 1600
const travelMillis = 600

let frame = 0

/**
 * playWave moves the messages of the next wave, and then shows what they have caused.
 * @param {() => void} draw redraws all panes, and calls playWave again unless the waves have ended
 * @param {(share: number) => void} drawTravel draws the messages after a share of their way
 */
export function playWave(draw, drawTravel) {
  cancelAnimationFrame(frame)
  const { waves } = play
  const isFirst = play.at < waves.at
  const rest = shownDecisions().length > 0 ? readMillis : restMillis
  const start = performance.now() + (isFirst ? 0 : rest)
  frame = requestAnimationFrame(function move(now) {
    if (play.waves !== waves) return // An action of the user has ended the waves.
    const share = Math.max(now - start, 0) / travelMillis
    if (share < 1) {
      if (share > 0) drawTravel(share)
      frame = requestAnimationFrame(move)
      return
    }
    play.at++
    play.seen = play.at
    if (play.film.steps[play.at].waves) endWaves() // This is the real step.
    draw()
  })
}
