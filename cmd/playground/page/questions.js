// This file draws the list of questions, which also has the changes, the lessons and the other scenarios. The file
// questions.txt holds the questions and all search words.
import { $, el, fill, groupBy, update } from './dom.js'
import { loadChanges, play, request } from './play.js'
import { closingPage } from './properties.js'
import { newSearch } from './search.js'
import { addressOf, checkMark } from './start.js'
import { changeCard } from './whatif.js'
import { capitalize } from './words.js'

// topics maps a chapter to its topic in the list. Any other chapter is a topic of its own.
const topics = {
  election: 'Elections', commit: 'Commits', durability: 'Crashes', transfer: 'Leadership transfer', elections: 'Your cluster’s elections',
  snapshots: 'Snapshots and membership', membership: 'Snapshots and membership', reads: 'The service above Raft', expiry: 'The service above Raft',
}

let items = []
let search

function parse(file) {
  const synonyms = []
  const questions = []
  const words = {}
  let topic
  for (const line of file.split('\n').filter((line) => !line.startsWith('//'))) {
    const [address, ...fields] = line.split(' | ')
    if (line.startsWith('= ')) synonyms.push(line)
    else if (line.startsWith('# ')) topic = line.slice(2).trim()
    else if (fields.length === 1) words[address] = fields[0]
    else if (fields.length === 2) questions.push({ kind: 'question', weight: 1, topic, href: `#${address}`, title: fields[0], words: fields[1] })
  }
  return { synonyms, questions, words }
}

// loadQuestions leaves out the puzzles, because a match would name a puzzle's missing rule. It also leaves out the
// explanation of a change, because a match would tell the result that the user is asked to predict.
export async function loadQuestions() {
  const [file, changes] = await Promise.all([request('questions.txt').then((r) => r.text()), loadChanges()])
  const { synonyms, questions, words } = parse(file)
  const ofChange = (change) => ({
    kind: 'change', weight: 0.9, topic: change.topic, title: change.change, change,
    words: words[`what-if/${change.name}`], text: change.rule,
  })
  // Most scenarios show special cases, so they weigh less than the lessons.
  const ofScript = (script) => ({
    ...(script.chapter === 'lessons' ? { kind: 'lesson', weight: 1 } : { kind: 'scenario', weight: 0.85 }),
    topic: topics[script.chapter] ?? capitalize(script.chapter), href: addressOf(script), title: script.title,
    words: words[`${script.chapter}/${script.name.split('-')[0]}`], text: script.script.match(/^#.*/gm)?.join(' '),
  })
  const ownLogs = {
    kind: 'tool', weight: 1, topic: 'Elections', href: '#logs', words: words.logs,
    title: 'Given these logs, who can win, and which entries can be lost?',
  }
  // The closing page defines its words, so it comes before an item that only uses them.
  const closing = {
    kind: 'lesson', weight: 1.1, topic: 'Lessons', href: closingPage.href, words: words.properties,
    title: `${closingPage.title}: the five properties of Figure 3`,
  }
  items = [...questions, ownLogs, ...changes.map(ofChange), ...play.scripts.map(ofScript), closing]
  search = newSearch(items, synonyms)
}

function row({ kind, href, title, change }) {
  if (change) return changeCard(change)
  return el('li', { class: `is-${kind}` }, el('small', {}, kind), el('a', { href }, title, checkMark(href)))
}

const list = (group) => el('ol', {}, group.map(row))
const folded = (summary, group) => group.length > 0 && el('details', {}, el('summary', {}, summary), list(group))

// topicSection folds the scenarios away, because they far outnumber the other items.
function topicSection([topic, group]) {
  const scenarios = group.filter((item) => item.kind === 'scenario')
  const others = group.filter((item) => item.kind !== 'scenario')
  return [el('h2', {}, topic), others.length > 0 && list(others), folded(`Scenarios (${scenarios.length})`, scenarios)]
}

// drawQuestions lists the best matches for the search box, or all items by topic until the box has a word to search for.
export function drawQuestions() {
  const result = search($('search').value)
  if (!result) fill('matches', Object.entries(groupBy(items, (item) => item.topic)).map(topicSection))
  else if (result.fits) fill('matches', el('h2', {}, 'Best matches'), list(result.matches))
  else fill('matches', result.matches.length > 0 && [el('h2', {}, 'With only some of these words'), list(result.matches.slice(0, 3))])
  $('matches').classList.toggle('ranked', Boolean(result))
  update('no-match', result && !result.fits && 'Nothing fits these words. Try others, or see below.')
}

// showChange scrolls to the named change, and gives it the keyboard's focus. It ends a search that hides the change.
export function showChange(name) {
  if (!$(`change-${name}`)) {
    $('search').value = ''
    drawQuestions()
  }
  $(`change-${name}`)?.scrollIntoView()
  $(`change-${name}`)?.focus({ preventScroll: true })
}
