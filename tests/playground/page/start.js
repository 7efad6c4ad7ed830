// The first page: lessons, puzzles and transcripts.
import { $, el, fill } from './dom.js'
import { thumbnail } from './lanes.js'
import { run } from './play.js'
import { rich } from './words.js'

// finished lists what was played to its end. A browser may refuse to remember it.
function finished() {
  try {
    return new Set(JSON.parse(localStorage.getItem('finished')))
  } catch {
    return new Set()
  }
}

export function finish(address) {
  try {
    localStorage.setItem('finished', JSON.stringify([...finished().add(address)]))
  } catch {} // then it is not remembered
}

const address = (script) => `#${script.chapter}/${script.name}`

function lesson(script, number, isDone) {
  const picture = el('div', { class: 'picture' })
  run(script.script).then((film) => picture.append(thumbnail(film)))
  const question = script.script.match(number ? /^# \? (.*)$/m : /^# (.*)$/m)?.[1] ?? ''
  return el('a', { class: 'card', href: address(script) }, picture, el('h2', {}, number && `${number}. `, script.title),
    el('p', {}, rich(question)), isDone && el('span', { class: 'good' }, '✓ done'))
}

export function drawStart(scripts, puzzles) {
  const done = finished()
  const choice = (href, text, title) => el('a', { href, title }, text, done.has(href) && ' ✓')
  const { lessons, elections = [], ...chapters } = Object.groupBy(scripts, (s) => s.chapter)
  const next = lessons.find((s) => !done.has(address(s))) ?? lessons[0]
  $('begin').href = address(next)
  $('begin').textContent = done.size ? `Continue: ${next.title} →` : 'Begin with the first lesson →'
  $('yours').hidden = !elections.length
  fill('elections', elections.map((s) => lesson(s, false, done.has(address(s)))))
  fill('lessons', lessons.map((s, k) => lesson(s, k + 1, done.has(address(s)))))
  fill('puzzles', puzzles.map(({ number, symptom }) => choice(`#puzzle/${number}`, number, symptom)))
  fill('chapters', Object.entries(chapters).map(([name, all]) => el('details', {},
    el('summary', {}, `${name} `, el('small', {}, all.length)),
    el('ol', {}, all.map((s) => el('li', {}, choice(address(s), s.title)))))))
}
