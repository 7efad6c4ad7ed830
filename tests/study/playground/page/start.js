// This file draws the start page, which lists the scenarios and puzzles. It also stores which of them
// the user has finished. A first reading can skip it.
import { $, el, fill } from './dom.js'
import { thumbnail } from './lanes.js'
import { runScript } from './play.js'
import { rich } from './words.js'

// loadFinished returns the addresses of the finished scenarios and puzzles. The set is empty if the
// browser blocks localStorage.
function loadFinished() {
  try {
    return new Set(JSON.parse(localStorage.getItem('finished')))
  } catch {
    return new Set()
  }
}

export function markFinished(address) {
  try {
    localStorage.setItem('finished', JSON.stringify([...loadFinished().add(address)]))
  } catch {
    // If the browser blocks localStorage, the user only loses the check marks on the start page.
  }
}

const addressOf = (script) => `#${script.chapter}/${script.name}`

// card returns the start page's card for a lesson or a replayed election. The argument "number" is
// false for an election. A lesson's card shows the script's first question, and an election's card
// shows the script's first comment.
function card(script, number, isDone) {
  const picture = el('div', { class: 'picture' })
  runScript(script.script).then((film) => picture.append(thumbnail(film)))
  const teaser = script.script.match(number ? /^# \? (.*)$/m : /^# (.*)$/m)?.[1] ?? ''
  return el('a', { class: 'card', href: addressOf(script) },
    picture,
    el('h2', {}, number && `${number}. `, script.title),
    el('p', {}, rich(teaser)),
    isDone && el('span', { class: 'good' }, '✓ done'))
}

export function drawStart(scripts, puzzles) {
  const finished = loadFinished()
  const isDone = (script) => finished.has(addressOf(script))
  const link = (href, text, title) => el('a', { href, title }, text, finished.has(href) && ' ✓')
  const { lessons, elections = [], ...chapters } = Object.groupBy(scripts, (s) => s.chapter)
  const next = lessons.find((s) => !isDone(s)) ?? lessons[0]
  $('begin').href = addressOf(next)
  $('begin').textContent = finished.size ? `Continue: ${next.title} →` : 'Begin with the first lesson →'
  $('yours').hidden = !elections.length
  fill('elections', elections.map((s) => card(s, false, isDone(s))))
  fill('lessons', lessons.map((s, k) => card(s, k + 1, isDone(s))))
  fill('puzzles', puzzles.map(({ number, symptom }) => link(`#puzzle/${number}`, number, symptom)))
  fill('chapters', Object.entries(chapters).map(([name, all]) => el('details', {},
    el('summary', {}, `${name} `, el('small', {}, all.length)),
    el('ol', {}, all.map((s) => el('li', {}, link(addressOf(s), s.title)))))))
}
