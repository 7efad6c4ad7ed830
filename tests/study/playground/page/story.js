// This file draws the narration pane and the header. The pane shows a scenario's text and questions, a
// puzzle's task, or the reason for a suggested command. A first reading can skip this file.
import { $, el, fill } from './dom.js'
import { isViolated, lastStep, narratedStep, play } from './play.js'
import { runningNarration } from './running.js'
import { inWords, rich, sentence } from './words.js'

const paragraph = (classes, ...text) => el('p', { class: classes }, ...text)
const paragraphs = (text) => (text ?? '').split('\n').filter(Boolean).map((line) => paragraph('', rich(line)))

function question({ text, answers }) {
  return el('div', { class: 'question' }, paragraph('', rich(text)), answers.map((answer, k) => {
    const wrong = play.wrongAnswers.has(k)
    return el('button', { 'data-answer': k, class: wrong && 'wrong', disabled: wrong },
      el('kbd', {}, 'abcdef'[k]), wrong && '✕ ', rich(answer.text), wrong && el('em', {}, rich(answer.reply)))
  }))
}

// answeredQuestion shows a question together with its right answer. A question asks the user to predict
// a step, and this form appears after that step.
function answeredQuestion({ text, answers }) {
  const right = answers.find((answer) => answer.right)
  return el('div', { class: 'resolved' }, paragraph('reason', rich(text)),
    right && paragraph('', el('b', {}, '✓ ', rich(right.text), ' '), rich(right.reply)))
}

// commandsOf returns the commands of a script, except for the first command, "cluster".
const commandsOf = (script) => script.split('\n').filter((line) => line && !line.startsWith('#')).slice(1)

function puzzleTask({ number, symptom }) {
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

function solution({ number, rule, how, script, showsSolution }) {
  return el('div', { class: 'resolved' },
    paragraph('', el('b', {}, 'The missing rule: '), rich(rule)), paragraph('', 'The bug: ', rich(how)),
    !showsSolution && paragraph('', `You needed ${lastStep()} steps; the shortest known solution has ${commandsOf(script).length}. `,
      el('a', { href: `#solution/${number}` }, 'Watch it')))
}

// narration returns the pane's paragraphs, from top to bottom. The list has a falsy value in place of
// each paragraph that does not apply. The function fill in dom.js omits such values.
function narration({ reason }) {
  const { film, at, abandoned, source, puzzle, error } = play
  const step = film.steps[narratedStep()]
  const next = film.steps[at + 1]
  const alerts = [
    (error || step.answer) && el('p', { class: 'refusal', role: 'alert' }, sentence(error || step.answer)),
    isViolated() && verdict(film.broken),
  ]
  if (play.inRunningView) return [alerts, runningNarration()]
  return [
    alerts,
    step.question && answeredQuestion(step.question),
    puzzle?.showsSolution && at === 0 && paragraph('', el('b', {}, 'Without this rule: '), rich(puzzle.rule)),
    paragraphs(step.note),
    !next && paragraphs(film.end),
    isViolated() && puzzle && solution(puzzle),
    next?.question && question(next.question),
    reason && paragraph('', reason),
    !isViolated() && !next && puzzle && puzzleTask(puzzle),
    !isViolated() && !step.note && !step.question && step.why[0] && paragraph('reason', sentence(step.why[0])),
    !next && source && paragraph('reason', el('b', { class: 'good' }, '✓ Finished. '),
      'Press Next, or try any button: Back undoes it.'),
    abandoned && paragraph('reason', 'You have left the script. ', el('a', { href: abandoned.link }, `Return to “${abandoned.title}”`)),
  ]
}

function title({ source, puzzle, inRunningView }) {
  if (source) return source.title
  if (puzzle) return `Puzzle ${puzzle.number}`
  return inRunningView ? 'Raft in slow motion' : 'Free play'
}

export function drawStory(next) {
  const { film, at, source } = play
  // The step counter ignores quiet steps.
  const count = (to) => film.steps.slice(1, to + 1).filter((step) => !step.quiet).length
  fill('telling', narration(next))
  // After a wrong answer, the pane keeps its scroll position, so that the question stays in view.
  if (!play.wrongAnswers.size) $('story').scrollTop = 0
  $('count').textContent = `${count(at)} / ${count(lastStep())}`
  $('caption').textContent = next.title ?? (next.command ? inWords(next.command) : '')
  $('on').disabled = !next.link && !next.command
  $('back').disabled = $('first').disabled = narratedStep() === 0 && !play.isRunning
  $('title').textContent = title(play)
  $('promises').textContent = isViolated() ? `✕ violated: ${film.broken.promise}` : '✓ safety properties hold'
  $('promises').classList.toggle('bad', isViolated())
  $('promises').hidden = source && !isViolated()
  document.title = `${$('title').textContent} – Raft playground`
}
