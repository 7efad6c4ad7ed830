// This file draws the start page, which lists the scenarios and puzzles. It also stores which of them
// the user has finished. A first reading can skip it.
import { $, el, fill } from './dom.js'
import { thumbnail } from './lanes.js'
import { runScript } from './play.js'
import { loadSet, saveSet } from './storage.js'
import { rich } from './words.js'

export const markFinished = (address) => saveSet('finished', loadSet('finished').add(address))

const addressOf = (script) => `#${script.chapter}/${script.name}`

// card returns the start page's card for a lesson or a replayed election. The argument "number" is
// null for an election. A lesson's card shows the script's first question, and an election's card
// shows the script's first comment.
function card(script, number, isDone) {
  const picture = el('div', { class: 'picture' })
  runScript(script.script).then((film) => picture.append(thumbnail(film)))
  const isLesson = number !== null
  const teaser = script.script.match(isLesson ? /^# (?:\? (.*)|(.*\?) .*)$/m : /^# (.*)$/m)?.findLast(Boolean) ?? ''
  return el('a', { class: 'card', href: addressOf(script) },
    picture,
    el('h2', {}, isLesson && `${number}. `, script.title),
    el('p', {}, rich(teaser)),
    isDone && el('span', { class: 'good' }, '✓ done'))
}

export function drawStart(scripts, puzzles) {
  const finished = loadSet('finished')
  const isDone = (script) => finished.has(addressOf(script))
  const link = (href, text, title) => el('a', { href, title }, text, finished.has(href) && ' ✓')
  const { lessons, elections = [], ...chapters } = Object.groupBy(scripts, (s) => s.chapter)
  const next = lessons.find((s) => !isDone(s)) ?? lessons[0]
  $('begin').href = addressOf(next)
  $('begin').textContent = finished.size ? `Continue: ${next.title} →` : 'Begin with the problem →'
  $('yours').hidden = !elections.length
  fill('elections', elections.map((s) => card(s, null, isDone(s))))
  fill('lessons', lessons.map((s, k) => card(s, k, isDone(s))))
  fill('puzzles', puzzles.map(({ number, symptom }) => link(`#puzzle/${number}`, number, symptom)))
  fill('chapters', Object.entries(chapters).map(([name, all]) => el('details', {},
    el('summary', {}, `${name} `, el('small', {}, all.length)),
    el('ol', {}, all.map((s) => el('li', {}, link(addressOf(s), s.title)))))))
}
