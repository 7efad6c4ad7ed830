// This file draws the start page, which lists the lessons and puzzles. It also stores which of them
// the user has finished.
import { $, el, fill, groupBy } from './dom.js'
import { thumbnail } from './lanes.js'
import { runScript } from './play.js'
import { closingPage } from './properties.js'
import { loadSet, saveSet } from './storage.js'
import { rich } from './words.js'

export const markFinished = (address) => saveSet('finished', loadSet('finished').add(address))

export const addressOf = (script) => `#${script.chapter}/${script.name}`

export const checkMark = (address) => loadSet('finished').has(address) && ' ✓'

// card returns the start page's card for a lesson or a replayed election. The argument "number" is
// null for an election, whose card also shows the script's first line.
function card(script, number, isDone) {
  const picture = el('div', { class: 'picture' })
  runScript(script.script)
    .then((film) => picture.append(thumbnail(film)))
    .catch((error) => fill('no-pictures', `The pictures are missing: ${error.message}`))
  const isLesson = number !== null
  return el('a', { class: 'card', href: addressOf(script) },
    picture,
    el('h3', {}, isLesson && `${number}. `, script.title),
    !isLesson && el('p', {}, rich(script.script.split('\n')[0].replace('# ', ''))),
    isDone && el('span', { class: 'good' }, '✓ done'))
}

function closingCard() {
  return el('a', { class: 'card', href: closingPage.href },
    el('div', { class: 'picture words' }, 'Figure 3, and timing'), el('h3', {}, closingPage.title))
}

export function drawStart(scripts, puzzles) {
  document.title = 'Raft playground'
  const finished = loadSet('finished')
  const isDone = (script) => finished.has(addressOf(script))
  const link = (href, text, title) => el('a', { href, title }, text, checkMark(href))
  const { lessons, elections = [] } = groupBy(scripts, (s) => s.chapter)
  const next = lessons.find((s) => !isDone(s)) ?? closingPage
  $('begin').href = next.href ?? addressOf(next)
  $('begin').textContent = finished.size ? `Continue: ${next.title} →` : 'Start the first lesson →'
  $('yours').hidden = !elections.length
  fill('no-pictures')
  fill('elections', elections.map((s) => card(s, null, isDone(s))))
  fill('lessons', lessons.map((s, k) => card(s, k, isDone(s))), closingCard())
  fill('puzzles', puzzles.map(({ number, symptom, problem }) => (problem
    ? el('a', { href: `#puzzle/${number}`, title: problem, class: 'unplayable' }, number)
    : link(`#puzzle/${number}`, number, symptom))))
}
