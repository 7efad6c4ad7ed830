// This file draws the pane that lists a step's events and shows the Go code behind the selected event.
import { $, el, fill, update } from './dom.js'
import { play, request, shownSteps, startsCluster } from './play.js'
import { importance, mergedEvents, rich } from './words.js'

// files caches a promise for each fetched file. A failure is not cached, so the next step tries again.
const files = new Map()
async function load(file, read) {
  const path = play.isOwn ? `own/${file}` : file
  if (!files.has(path)) files.set(path, request(path).then(read))
  try {
    return await files.get(path)
  } catch (error) {
    files.delete(path)
    throw error
  }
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

// textOf prefers the account of an event that breaks its rule, because the event's own text assumes the rule.
const textOf = (event) => (event.account?.fault ? event.account.text : event.text)

// drawEvents lists the events of the shown steps (see shownSteps in play.js), and returns the event
// whose code should be shown. The argument chosen is the index of the event that the user clicked, if
// any. Without a click, drawEvents selects the event that the script highlights with a "!" comment, or
// else the most important event. It prefers a rule of the narrated step to the rules of the quiet steps.
export function drawEvents(chosen) {
  const steps = shownSteps()
  const { key } = steps[0]
  const isHighlighted = (e) => key && e.text.includes(key)
  const all = mergedEvents({ events: steps.flatMap((step) => (startsCluster(step) ? [] : step.events)) })
  const narrated = all.filter((e) => e.k === 'rule' && steps[0].events.some((own) => own.text === e.text))
  const mostImportant = (narrated.length > 0 ? narrated : all).reduce((a, b) => (a && importance(a) >= importance(b) ? a : b), null)
  // An event of the kind 'rule' reports that a server followed a rule of Raft. A long list omits
  // the less important of those events, unless they are highlighted.
  const isKept = (e) => e.k !== 'rule' || importance(e) > 4 || e === mostImportant || isHighlighted(e)
  const events = all.length < 5 ? all : all.filter(isKept)
  const event = events[chosen] ?? events.find(isHighlighted) ?? mostImportant
  // The mark moves separately, so that choosing an event replaces no button, and the focus stays.
  $('events').querySelector('[aria-current]')?.removeAttribute('aria-current')
  update('events', events.map((e, k) => el('li', {},
    el('button', { 'data-event': k, disabled: !e.src }, el('b', {}, e.who), ' ', rich(textOf(e))))))
  $('events').querySelector(`[data-event="${events.indexOf(event)}"]`)?.setAttribute('aria-current', 'true')
  reveal($('events'), $('events').querySelector('[aria-current]'))
  return event?.src ? event : mostImportant
}

// reportedAt returns the place of the call that traced an event. The pane shows that call only if the
// event's rule has no place of its own (see tests/sim/places.go).
function reportedAt(event) {
  const [file, line] = event.src.split(':')
  return { file: `raft/${file}`, line }
}

// enclosingLine returns the index of the line that opens the block around a line, such as an if.
function enclosingLine(lines, inner) {
  const indent = (line) => line.search(/\S/)
  return lines.findLastIndex((line, k) => k < inner && line && indent(line) < indent(lines[inner]))
}

const excerptLines = 8

export function drawCode(event) {
  const explain = (error) => fill('code', el('p', { class: 'bad', role: 'alert' }, `The code is missing: ${error.message}`))
  return drawExcerpt(event).catch(explain)
}

// drawExcerpt shows an excerpt of the function that contains an event's line, without comment lines. The
// event's line gets a strong highlight. The enclosing statement, such as an if, gets a faint highlight.
async function drawExcerpt(event) {
  if (!event?.src) return fill('code', el('p', {}, 'This step has no code to show.'))
  const rules = await load('rules.json', (r) => r.json())
  // After a successful reply, the leader checks whether it can commit. So the pane shows the condition
  // of the commit rule.
  const showsCondition = event.rule === 'Leaders 3 success' && Boolean(rules['Leaders 4']?.place)
  const name = showsCondition ? 'Leaders 4' : event.rule
  const rule = rules[name]
  const { file, line } = rule?.place ?? reportedAt(event)
  const lines = (await load(file, (r) => r.text())).split('\n')
  // The user may have moved to another step while the files were loading.
  const isStillShown = shownSteps().some((step) => step.events.some((e) => e.src === event.src))
  if (!isStillShown) return

  const start = lines.findLastIndex((text, k) => k < line && text.startsWith('func '))
  const hit = showsCondition ? Math.max(start, enclosingLine(lines, line - 1)) : line - 1
  const enclosing = enclosingLine(lines, hit)
  const end = lines.indexOf('}', hit)
  const code = [...lines.keys()].filter((k) => k >= start && k <= end && !/^\s*\/\//.test(lines[k]))
  // The excerpt starts as early in the function as it can, but includes the line after the event's line.
  const shown = code.slice(0, Math.max(excerptLines, code.indexOf(hit) + 2)).slice(-excerptLines)
  const classes = (k) => (k === hit && 'hit') || (k === enclosing && k > start && 'cause')
  const citation = rule?.paper ? `${name}, ${rule.paper}` : name
  fill('code',
    el('p', {}, el('b', {}, showsCondition && 'commits only if ', rule?.text), el('small', {}, `${citation} · ${file}:${hit + 1}`)),
    el('pre', {}, shown.map((k) => codeLine(lines[k], k, classes(k)))))
  reveal($('code').querySelector('pre'), $('code').querySelector('.hit'))
}

function codeLine(line, k, classes) {
  const [, code, comment] = line.replaceAll('\t', '   ').match(/^(.*?)(\/\/.*)?$/)
  return el('div', { class: classes }, el('i', {}, k + 1), code || ' ', comment && el('em', {}, comment))
}

// diffBlock formats the change that a mutant made to the code. Each part begins with its file and its line.
export function diffBlock(diff) {
  const classes = { '+': 'added', '-': 'removed' }
  const rows = []
  let file
  for (const line of diff.trimEnd().split('\n')) {
    if (line.startsWith('+++ b/')) {
      file = line.replace('+++ b/', '')
    } else if (line.startsWith('@@')) {
      rows.push(el('div', {}, el('em', {}, `${file}:${line.match(/\d+/)}`)))
    } else if (!line.startsWith('--- a/')) {
      rows.push(el('div', { class: classes[line[0]] }, line.replaceAll('\t', '   ') || ' '))
    }
  }
  return el('pre', {}, rows)
}

export function drawDiff(diff) {
  fill('code', el('p', {}, el('b', {}, 'What was changed in the code')), diffBlock(diff))
  reveal($('code').querySelector('pre'), $('code').querySelector('.removed, .added'))
}
