// This file draws a change in the list of questions, where the user predicts what the changed rule does. whatif.go
// loads the changes, and records their films.
import { diffBlock } from './code.js'
import { $, el } from './dom.js'

const answers = ['unsafe', 'stuck or slower', 'harmless']

const safeguards = `In these films, the servers’ checks of their own state are off, because they would stop a server first. For example,
  a real server halts rather than delete an entry that it knows to be committed.`

// changes maps the name of each change that has been drawn to the change.
const changes = new Map()
// predictions maps the name of a change to the answer that the user has chosen.
const predictions = new Map()

const cardOf = (name) => $(`change-${name}`)

// resolution shows the answer to a change, its argument and its code, and the link to its film.
function resolution({ name, answer, violates, why, diff, problem }) {
  const isRight = predictions.get(name) === answer
  const evidence = violates
    ? `In the film, the property “${violates}” is violated, and a client gets a wrong result.`
    : 'A test plays hundreds of random schedules with this change, and finds no violation of the properties in the paper’s Figure 3. That is evidence, but no proof.'
  return el('div', { class: 'resolution', tabindex: -1 },
    el('p', {}, el('b', { class: isRight ? 'good' : 'bad' }, isRight ? `✓ Yes: ${answer}. ` : `✕ No: ${answer}. `), why),
    el('p', { class: 'evidence' }, evidence, ' ', safeguards),
    problem
      ? el('p', { class: 'bad', role: 'alert' }, `There is no film: ${problem}`)
      : [el('p', { class: 'choices' }, el('a', { href: `#what-if/${name}/0` }, '▶ Watch the film')), diffBlock(diff)])
}

export function changeCard(change) {
  changes.set(change.name, change)
  const prediction = predictions.get(change.name)
  const button = (answer) => el('button', {
    'data-predict': `${change.name}/${answer}`, 'aria-pressed': String(answer === prediction), disabled: Boolean(prediction),
    'aria-describedby': `question-${change.name}`,
  }, answer)
  return el('li', { id: `change-${change.name}`, class: 'is-change', tabindex: -1 },
    el('small', {}, 'what if…?'), el('a', { id: `question-${change.name}`, href: `#what-if/${change.name}` }, change.change),
    el('p', { class: 'choices' }, 'Predict:', answers.map(button)),
    prediction && resolution(change))
}

// predict handles a click on an answer. Its argument is "NAME/ANSWER".
export function predict(choice) {
  const [name, answer] = choice.split('/')
  predictions.set(name, answer)
  cardOf(name).replaceWith(changeCard(changes.get(name)))
  cardOf(name).querySelector('.resolution').focus({ preventScroll: true })
  cardOf(name).scrollIntoView({ block: 'nearest' })
}
