// This file draws the pane that lists a step's events and shows the Go code behind the selected event.
// A first reading can skip it.
import { $, el, fill } from './dom.js'
import { narratedStep, play } from './play.js'
import { importance, mergedEvents, rich } from './words.js'

// files caches a promise for each fetched file. The promise resolves to null if the response is an error.
const files = new Map()
function load(path, read) {
  if (!files.has(path)) files.set(path, fetch(path).then((r) => (r.ok ? read(r) : null)))
  return files.get(path)
}

// reveal scrolls a box to center its child, unless the child is already fully visible. It avoids
// scrollIntoView, which on a phone would also scroll the whole document.
function reveal(box, child) {
  if (!child) return
  const outer = box.getBoundingClientRect()
  const inner = child.getBoundingClientRect()
  if (inner.top >= outer.top && inner.bottom <= outer.bottom) return
  box.scrollTop += inner.top - outer.top - (outer.height - inner.height) / 2
}

// drawEvents lists the events of the narrated step (see narratedStep in play.js), and returns the event
// whose code should be shown. The argument chosen is the index of the event that the user clicked, if
// any. Without a click, drawEvents selects the event that the script highlights with a "!" comment, or
// else the most important event.
export function drawEvents(chosen) {
  const step = play.film.steps[narratedStep()]
  const isHighlighted = (e) => step.key && e.text.includes(step.key)
  const all = narratedStep() === 0 ? [] : mergedEvents(step)
  // An event of the kind 'rule' reports that a server followed a rule of Raft. A long list omits
  // the less important of those events, unless they are highlighted.
  const events = all.length < 5 ? all : all.filter((e) => e.k !== 'rule' || importance(e) > 4 || isHighlighted(e))
  const mostImportant = events.reduce((a, b) => (a && importance(a) >= importance(b) ? a : b), null)
  const event = events[chosen] ?? events.find(isHighlighted) ?? mostImportant
  fill('events', events.map((e, k) => el('li', {},
    el('button', { 'data-event': k, 'aria-current': e === event && 'true', disabled: !e.src },
      el('b', {}, e.who), el('span', {}, rich(e.text))))))
  reveal($('events'), $('events').querySelector('[aria-current]'))
  return event?.src ? event : mostImportant
}

// An event's src is the line of Go code that reported the event. The functions in raft/rules.go
// implement Figure 2, but their callers report the events, so src would show the caller instead of the
// rule. This table maps the name of each such rule to [function, pattern of the line to highlight]. An
// optional third element names a different rule, whose text becomes the pane's heading.
const rulesOfFigure2 = {
  'All Servers 2': ['observeTerm', /becomeFollower/],
  'RequestVote 1': ['vote', /return false/],
  'RequestVote 2': ['vote', /r\.votedFor = /],
  'RequestVote 2 refused': ['vote', /isUpToDate/],
  'AppendEntries 2': ['store', /return false/],
  'AppendEntries 4': ['store', /r\.append\(/],
  'AppendEntries 5': ['store', /setCommitIndex/],
  'Leaders 4': ['advanceCommitIndex', /setCommitIndex/],
  // After a successful reply, the leader checks whether it can commit. So the pane shows the commit
  // rule.
  'Leaders 3 success': ['advanceCommitIndex', /if /, 'Leaders 4'],
}

const linesOf = async (file) => ((await load(`raft/${file}`, (r) => r.text())) ?? '').split('\n')

// locateRule finds the line that implements a rule listed in rulesOfFigure2, or returns null. During
// "make learn", a student rewrites the functions of rules.go in exercises.go. locateRule then searches
// only exercises.go, because rules.go would give away the solutions.
async function locateRule(rule) {
  const [method, pattern, shownRule] = rulesOfFigure2[rule] ?? []
  if (!method) return null
  const isLearning = (await linesOf('rules.go')).some((line) => line.includes(' is in exercises.go'))
  const file = isLearning ? 'exercises.go' : 'rules.go'
  const lines = await linesOf(file)
  const start = lines.findIndex((line) => line.includes(`) ${method}(`))
  if (start < 0 || lines[start + 1]?.includes('// Your code here.')) return null
  const end = lines.findIndex((line, k) => k > start && line.startsWith('}'))
  const hit = lines.findIndex((line, k) => k > start && k < end && pattern.test(line.split('//')[0]))
  return { file, lines, hit: Math.max(hit, start), shownRule }
}

// locate returns the code to show for an event: the file's name, its lines, and the index of the line
// to highlight (hit). If locateRule finds nothing, locate uses the line that reported the event.
async function locate(event) {
  const rule = await locateRule(event.rule)
  if (rule) return rule
  const [file, number] = event.src.split(':')
  return { file, lines: await linesOf(file), hit: number - 1 }
}

// drawCode shows an excerpt of the function that contains an event's line, without comment lines. The
// event's line gets a strong highlight. The enclosing statement, such as an if, gets a faint highlight.
export async function drawCode(event) {
  if (!event?.src) return fill('code') // style.css shows the legend while #code is empty.
  const [{ file, lines, hit, shownRule }, rules] = await Promise.all([locate(event), load('rules.json', (r) => r.json())])
  // The user may have moved to another step while the files were loading.
  const isStillShown = play.film.steps[narratedStep()].events.some((e) => e.src === event.src)
  if (!isStillShown) return

  const indent = (line) => line.search(/\S/)
  const start = lines.findLastIndex((line, k) => k <= hit && line.startsWith('func '))
  const enclosing = lines.findLastIndex((line, k) => k < hit && line && indent(line) < indent(lines[hit]))
  const end = lines.findIndex((line, k) => k >= hit && line === '}')
  const until = shownRule ? end : Math.min(end, hit + 1)
  const code = [...lines.keys()].filter((k) => k >= start && k <= until && !/^\s*\/\//.test(lines[k]))
  // A function may be long, so its first lines are omitted to keep the excerpt to eight lines. The
  // event's line and the lines after it are always shown.
  const shown = code.filter((k, position) => k >= hit || position >= code.length - 8)
  const classes = (k) => (k === hit && 'hit') || (k === enclosing && k > start && 'cause')
  const name = shownRule ?? event.rule
  const rule = rules?.[name]
  fill('code',
    el('p', {}, el('b', {}, shownRule && 'commits only if ', rule?.text), el('small', {}, `${name}, ${rule?.paper} · raft/${file}:${hit + 1}`)),
    el('pre', {}, shown.map((k) => codeLine(lines[k], k, classes(k)))))
  reveal($('code').querySelector('pre'), $('code').querySelector('.hit'))
}

function codeLine(line, k, classes) {
  const [, code, comment] = line.replaceAll('\t', '   ').match(/^(.*?)(\/\/.*)?$/)
  return el('div', { class: classes }, el('i', {}, k + 1), code || ' ', comment && el('em', {}, comment))
}

// drawDiff shows the change that a puzzle's mutant made to the Raft code.
export function drawDiff(diff) {
  const classes = { '+': 'added', '-': 'removed' }
  const lines = diff.trimEnd().split('\n').filter((line) => !/^(---|\+\+\+|diff|index)/.test(line))
  fill('code', el('p', {}, el('b', {}, 'What was changed in the code')),
    el('pre', {}, lines.map((line) => el('div', { class: classes[line[0]] }, line.replaceAll('\t', '   ') || ' '))))
}
