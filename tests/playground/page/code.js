// The events of a step, and the code that followed the rule of one of them.
import { $, el, fill } from './dom.js'
import { play, told } from './play.js'
import { happened, rich, weight } from './words.js'

const files = new Map()
function load(path, read) {
  if (!files.has(path)) files.set(path, fetch(path).then((r) => (r.ok ? read(r) : null)))
  return files.get(path)
}

// reveal scrolls a box so that its child is in the middle. scrollIntoView would scroll a phone's whole page too.
function reveal(box, child) {
  if (!child) return
  const outer = box.getBoundingClientRect()
  const inner = child.getBoundingClientRect()
  if (inner.top >= outer.top && inner.bottom <= outer.bottom) return
  box.scrollTop += inner.top - outer.top - (outer.height - inner.height) / 2
}

// drawEvents lists what happened in a step, and returns the event whose rule is shown: the chosen one, the
// key of the step, or the most important one.
export function drawEvents(chosen) {
  const step = play.film.steps[told()]
  const isKey = (e) => step.key && e.text.includes(step.key)
  const all = told() === 0 ? [] : happened(step)
  const events = all.length < 5 ? all : all.filter((e) => e.k !== 'rule' || weight(e) > 4 || isKey(e))
  const best = events.reduce((a, b) => (a && weight(a) >= weight(b) ? a : b), null)
  const event = events[chosen] ?? events.find(isKey) ?? best
  fill('events', events.map((e, k) => el('li', {},
    el('button', { 'data-event': k, 'aria-current': e === event && 'true', disabled: !e.src },
      el('b', {}, e.who), el('span', {}, rich(e.text))))))
  reveal($('events'), $('events').querySelector('[aria-current]'))
  return event?.src ? event : best
}

// The rules of Figure 2 are traced by their callers. These are their functions in rules.go, and the lines
// that carry them out.
const rulesOfFigure2 = {
  'All Servers 2': ['observeTerm', /becomeFollower/],
  'RequestVote 1': ['vote', /return false/],
  'RequestVote 2': ['vote', /r\.votedFor = /],
  'RequestVote 2 refused': ['vote', /isUpToDate/],
  'AppendEntries 2': ['store', /return false/],
  'AppendEntries 4': ['store', /r\.append\(/],
  'AppendEntries 5': ['store', /setCommitIndex/],
  'Leaders 4': ['advanceCommitIndex', /setCommitIndex/],
  // After a reply, a leader asks whether it may commit. If it may not, this is the code that says so.
  'Leaders 3 success': ['advanceCommitIndex', /if /, 'Leaders 4'],
}

const linesOf = async (file) => ((await load(`raft/${file}`, (r) => r.text())) ?? '').split('\n')

// locateRule finds the function of a rule of Figure 2. During make learn it finds only those that the student
// has written: the shipped ones are the answers to the exercises.
async function locateRule(rule) {
  const [method, pattern, asked] = rulesOfFigure2[rule] ?? []
  if (!method) return null
  const isLearning = (await linesOf('rules.go')).some((line) => line.includes(' is in exercises.go'))
  const file = isLearning ? 'exercises.go' : 'rules.go'
  const lines = await linesOf(file)
  const start = lines.findIndex((line) => line.includes(`) ${method}(`))
  if (start < 0 || lines[start + 1]?.includes('// Your code here.')) return null
  const end = lines.findIndex((line, k) => k > start && line.startsWith('}'))
  const hit = lines.findIndex((line, k) => k > start && k < end && pattern.test(line.split('//')[0]))
  return { file, lines, hit: Math.max(hit, start), asked }
}

// locate finds the line of an event: in its rule, or else where it was traced.
async function locate(event) {
  const rule = await locateRule(event.rule)
  if (rule) return rule
  const [file, number] = event.src.split(':')
  return { file, lines: await linesOf(file), hit: number - 1 }
}

// drawCode shows what led to a traced rule, without comments. The line that decided is pale, the traced one
// strong.
export async function drawCode(event) {
  if (!event?.src) return fill('code') // the help shows then
  const [{ file, lines, hit, asked }, rules] = await Promise.all([locate(event), load('rules.json', (r) => r.json())])
  const name = asked ?? event.rule
  if (!play.film.steps[told()].events.some((e) => e.src === event.src)) return // another step is shown by now
  const depth = (line) => line.search(/\S/)
  const start = lines.findLastIndex((line, k) => k <= hit && line.startsWith('func '))
  const cause = lines.findLastIndex((line, k) => k < hit && line && depth(line) < depth(lines[hit]))
  const end = lines.findIndex((line, k) => k >= hit && line === '}')
  const until = asked ? end : Math.min(end, hit + 1)
  const code = [...lines.keys()].filter((k) => k >= start && k <= until && !/^\s*\/\//.test(lines[k]))
  const shown = code.filter((k, place) => k >= hit || place >= code.length - 8) // a student's function may be long
  const looks = (k) => (k === hit && 'hit') || (k === cause && k > start && 'cause')
  const rule = rules?.[name]
  fill('code',
    el('p', {}, el('b', {}, asked && 'commits only if ', rule?.text), el('small', {}, `${name}, ${rule?.paper} · raft/${file}:${hit + 1}`)),
    el('pre', {}, shown.map((k) => codeLine(lines[k], k, looks(k)))))
  reveal($('code').querySelector('pre'), $('code').querySelector('.hit'))
}

function codeLine(line, k, looks) {
  const [, code, comment] = line.replaceAll('\t', '   ').match(/^(.*?)(\/\/.*)?$/)
  return el('div', { class: looks }, el('i', {}, k + 1), code || ' ', comment && el('em', {}, comment))
}

// drawDifference shows what a puzzle had changed.
export function drawDifference(diff) {
  const looks = { '+': 'added', '-': 'removed' }
  const lines = diff.trimEnd().split('\n').filter((line) => !/^(---|\+\+\+|diff|index)/.test(line))
  fill('code', el('p', {}, el('b', {}, 'What was changed in the code')),
    el('pre', {}, lines.map((line) => el('div', { class: looks[line[0]] }, line.replaceAll('\t', '   ') || ' '))))
}
