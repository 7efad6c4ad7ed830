// The story: narration and questions of a script, advice in free play, and what to find in a puzzle.
import { $, el, fill } from './dom.js'
import { isBroken, last, play, told } from './play.js'
import { inWords, rich, sentence } from './words.js'

const paragraph = (looks, ...text) => el('p', { class: looks }, ...text)
const paragraphs = (text) => (text ?? '').split('\n').filter(Boolean).map((line) => paragraph('', rich(line)))

function question({ text, answers }) {
  return el('div', { class: 'question' }, paragraph('', rich(text)), answers.map((answer, k) => {
    const wrong = play.wrong.has(k)
    return el('button', { 'data-answer': k, class: wrong && 'wrong', disabled: wrong },
      el('kbd', {}, 'abcdef'[k]), wrong && '✕ ', rich(answer.text), wrong && el('em', {}, rich(answer.reply)))
  }))
}

// resolved shows the right answer, after the step that proves it.
function resolved({ text, answers }) {
  const right = answers.find((answer) => answer.right)
  return el('div', { class: 'resolved' }, paragraph('reason', rich(text)),
    right && paragraph('', el('b', {}, '✓ ', rich(right.text), ' '), rich(right.reply)))
}

const commandsOf = (script) => script.split('\n').filter((line) => line && !line.startsWith('#')).slice(1)

function riddle({ number, symptom }) {
  return [
    paragraph('', el('b', {}, 'One rule of Raft is missing in these servers. '), 'A user reports:'),
    paragraph('', `“${symptom}”`),
    paragraph('', 'Find a sequence of steps that causes this. ', el('a', { href: `#solution/${number}` }, 'Show the solution')),
  ]
}

function verdict({ promise, detail }) {
  return el('div', { class: 'verdict', role: 'alert' },
    el('h3', {}, `✕ Safety violation: ${promise}`), paragraph('', sentence(detail)))
}

function solution({ number, rule, how, script, shown }) {
  return el('div', { class: 'resolved' },
    paragraph('', el('b', {}, 'The missing rule: '), rich(rule)), paragraph('', 'The bug: ', rich(how)),
    !shown && paragraph('', `You needed ${last()} steps; the shortest known solution has ${commandsOf(script).length}. `,
      el('a', { href: `#solution/${number}` }, 'Watch it')))
}

function telling({ reason }) {
  const { film, at, left, source, puzzle, refusal } = play
  const step = film.steps[told()]
  const next = film.steps[at + 1]
  return [
    (refusal || step.answer) && el('p', { class: 'refusal', role: 'alert' }, sentence(refusal || step.answer)),
    isBroken() && verdict(film.broken),
    step.question && resolved(step.question),
    puzzle?.shown && at === 0 && paragraph('', el('b', {}, 'Without this rule: '), rich(puzzle.rule)),
    paragraphs(step.note),
    !next && paragraphs(film.end),
    isBroken() && puzzle && solution(puzzle),
    next?.question && question(next.question),
    reason && paragraph('', reason),
    !isBroken() && !next && puzzle && riddle(puzzle),
    !isBroken() && !step.note && !step.question && step.why[0] && paragraph('reason', sentence(step.why[0])),
    !next && source && paragraph('reason', el('b', { class: 'good' }, '✓ Finished. '),
      'Press Next, or try any action.'),
    left && paragraph('reason', 'You have left the script. ', el('a', { href: left.link }, `Return to “${left.title}”`)),
  ]
}

export function drawStory(next) {
  const { film, at, source, puzzle } = play
  const count = (to) => film.steps.slice(1, to + 1).filter((step) => !step.quiet).length
  fill('telling', telling(next))
  if (!play.wrong.size) $('story').scrollTop = 0
  $('count').textContent = `${count(at)} / ${count(last())}`
  $('caption').textContent = next.title ?? (next.command ? inWords(next.command) : '')
  $('on').disabled = !next.link && !next.command
  $('back').disabled = $('first').disabled = told() === 0
  $('title').textContent = source?.title ?? (puzzle ? `Puzzle ${puzzle.number}` : 'Free play')
  $('promises').textContent = isBroken() ? `✕ violated: ${film.broken.promise}` : '✓ safety properties hold'
  $('promises').classList.toggle('bad', isBroken())
  $('promises').hidden = source && !isBroken()
  document.title = `${$('title').textContent} – Raft playground`
}
