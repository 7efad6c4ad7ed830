// This file plays the film on the start page. The film is recorded, with a step for each tick, so it moves before any
// core has loaded (see loadOpening in data.go).
import { $, fill } from './dom.js'
import { drawMotion, drawNetwork } from './network.js'
import { lastStep, play, request } from './play.js'

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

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

// playOpening repeats the film until the user leaves the start page. With reduced motion, it shows only the last step.
export async function playOpening() {
  const film = await (await request('opening.json')).json()
  Object.assign(play, { film, source: {}, mode: 'paused', inspected: null })
  $('opening').replaceChildren($('ring'))
  show(reducedMotion.matches ? lastStep() : 0)
  let shownSince = performance.now()
  requestAnimationFrame(function frame(now) {
    if (play.film !== film || location.hash.length > 1 || reducedMotion.matches) return
    if (now - shownSince >= millisOf(film.steps[play.at])) {
      show((play.at + 1) % film.steps.length)
      shownSince = now
    }
    const step = film.steps[play.at]
    const doesTickFollow = film.steps[play.at + 1]?.clock > step.clock
    drawMotion(doesTickFollow ? Math.max(now - shownSince, 0) / millisOf(step) : 0, { messages: new Set() })
    requestAnimationFrame(frame)
  })
}
