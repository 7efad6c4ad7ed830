// This file plays the film on the start page. The film is recorded, with a step for each tick, so it moves before any
// core has loaded (see loadOpening in data.go).
import { $, fill } from './dom.js'
import { drawMotion, drawNetwork } from './network.js'
import { lastStep, play, request } from './play.js'

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

let isPaused = false

export function toggleOpening() {
  isPaused = !isPaused
  $('pause-film').textContent = isPaused ? 'Play the film' : 'Pause the film'
}

// millisOf returns how long a step is shown. The film waits for the reader of a new text, and hurries while the
// network is empty.
function millisOf({ note, way: inFlight }) {
  if (note) return 1400
  return inFlight.length > 0 ? 300 : 70
}

function show(at) {
  play.at = at
  drawNetwork()
  fill('subtitle', play.film.steps.findLast((step, k) => k <= at && step.note).note)
}

// advance draws the current step after it has played for some time, or else the next step. It returns how long the drawn
// step has played.
function advance(millis) {
  const { steps } = play.film
  if (millis >= millisOf(steps[play.at])) {
    show((play.at + 1) % steps.length)
    millis = 0
  }
  const step = steps[play.at]
  const doesTickFollow = steps[play.at + 1]?.clock > step.clock
  drawMotion(doesTickFollow ? millis / millisOf(step) : 0, { messages: new Set() })
  return millis
}

// playOpening repeats the film until the user leaves the start page. With reduced motion, it shows only the last step.
export async function playOpening() {
  const film = await (await request('opening.json')).json()
  Object.assign(play, { film, source: {}, mode: 'paused', inspected: null })
  $('opening').replaceChildren($('ring'))
  show(reducedMotion.matches ? lastStep() : 0)
  let shownMillis = 0 // how long the current step has played
  let previous = performance.now()
  requestAnimationFrame(function frame(now) {
    if (play.film !== film || location.hash.length > 1 || reducedMotion.matches) return
    if (!isPaused) shownMillis = advance(shownMillis + Math.max(now - previous, 0))
    previous = now
    requestAnimationFrame(frame)
  })
}
