// This file draws the narration pane and the header. The pane shows a scenario's text and questions, a
// puzzle's task, or the reason for a suggested command.
import { shownDecisions } from './decisions.js'
import { $, el, fill, update } from './dom.js'
import { originOf } from './guide.js'
import { messageInspector } from './inspector.js'
import { movesSwitch } from './moves.js'
import { isRecording, isRuleChanged, isShown, isViolated, isWatching, lastStep, narratedStep, play, shownSteps, stepBefore, violatingStep } from './play.js'
import { runningNarration, sentencesOf } from './running.js'
import { inWords, isLasting, listed, rich, sentence } from './words.js'

const paragraph = (classes, ...text) => el('p', { class: classes }, ...text)

// paragraphs formats a note. Each line is a paragraph, but consecutive indented lines are one drawing.
function paragraphs(note = '') {
  const blocks = note.match(/(^ .*\n?)+|.+/gm) ?? []
  return blocks.map((block) => (block.startsWith(' ') ? el('pre', { tabindex: 0 }, block) : paragraph('', rich(block))))
}

// question explains only the latest wrong answer, so that all answers stay in view.
function question({ text, answers }) {
  const latest = answers[[...play.wrongAnswers].at(-1)]
  const button = (answer, k) => {
    const wrong = play.wrongAnswers.has(k)
    return el('button', { 'data-answer': k, class: wrong && 'wrong', disabled: wrong }, el('kbd', {}, 'abcdef'[k]), wrong && '✕ ', rich(answer.text))
  }
  return el('div', { class: 'question' }, paragraph('', rich(text)), answers.map(button), latest && el('em', {}, '✕ ', rich(latest.reply)))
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

function puzzleTask({ number, symptom, hint }) {
  const solutionLink = el('a', { href: `#solution/${number}` }, 'Show the solution')
  return [
    paragraph('', el('b', {}, 'One rule of Raft is missing in these servers. '), 'A user reports:'),
    paragraph('', `“${symptom}”`),
    paragraph('', 'Find a sequence of steps that causes this. ', !play.showsHint && el('button', { 'data-hint': true }, 'Show a hint')),
    play.showsHint && paragraph('hint', el('b', {}, 'Hint: '), hint, ' ', solutionLink),
  ]
}

// violation quotes the name of a property, because a name such as "No stale read" would otherwise read as good news.
const violation = ({ promise }) => `✕ The property “${promise}” is violated`

// figure3 holds the five safety properties. The closing page lists them too.
export const figure3 = {
  'Election Safety': 'At most one leader may be elected in a term',
  'Leader Append-Only': 'A leader must never overwrite or delete entries in its log',
  'Log Matching': 'If two logs have an entry with the same index and term, they must be identical up to that entry',
  'Leader Completeness': 'An entry that is committed in one term must be in the logs of all leaders of later terms',
  'State Machine Safety': 'No two servers may apply different entries at the same index',
}

// meanings explain the verdict of a recording, whose narration has already told the details.
const meanings = {
  ...Object.fromEntries(Object.entries(figure3).map(([name, text]) => [name, `${text} (Figure 3).`])),
  'No stale read': 'A read must reflect every write that was acknowledged before the read began (§8).',
  'A write of a session takes effect once': 'A write that its client repeats must not be executed again (§8).',
}

function verdict(broken) {
  const text = (isRecording() && meanings[broken.promise]) || sentence(broken.detail)
  return el('div', { class: 'verdict', role: 'alert' }, el('h3', {}, violation(broken)), paragraph('', text))
}

// comparison links the film of a change with the same moves under the real rule.
function comparison({ name, rule, differsAt }) {
  if (isRuleChanged()) return paragraph('choices', el('a', { href: `#real-rule/${name}` }, '▶ Play the same moves with the real rule'))
  return el('div', { class: 'resolved' },
    paragraph('', el('b', {}, 'The rule that decides: '), rich(rule)),
    paragraph('reason', 'This is the first step that ends differently. ',
      el('a', { href: `#what-if/${name}/${differsAt}` }, 'See this step with the change')))
}

function solution({ number, rule, how, script, showsSolution }) {
  return el('div', { class: 'resolved' },
    paragraph('', el('b', {}, 'The missing rule: '), rich(rule)),
    paragraph('', 'The bug: ', rich(how), ' ', $('why').hidden && el('button', { 'data-pane': 'why' }, 'Show the code')),
    !showsSolution && paragraph('', `You needed ${lastStep()} steps; the shortest known solution has ${commandsOf(script).length}. `,
      el('a', { href: `#solution/${number}` }, 'Watch it')))
}

// summary says what happened in a step that has no narration of its own. The picture shows the state after the quiet
// steps that follow. So the summary adds their lasting decisions, and says what the servers are waiting for then.
// It leaves out a server's decisions if they would only repeat its line in the Logs pane. If the server has also
// decided something else, all its sentences stay, because a part of them could contradict the picture.
function summary() {
  const [step, ...quiet] = shownSteps()
  const drawn = shownDecisions()
  const isDrawn = (e) => e.account && drawn.some((d) => d.server === `n${e.at}` && d.line === e.decision?.line)
  const all = [...step.events, ...quiet.flatMap((s) => s.events.filter(isLasting))]
  const hasOtherDecision = (at) => all.some((e) => e.at === at && e.decision && e.account && !isDrawn(e))
  const events = all.filter((e) => !isDrawn(e) || hasOtherDecision(e.at))
  const { clients, why = [] } = play.film.steps[play.at]
  // One explanation is enough. An explanation that tells of a broken rule matters most.
  const explanation = step.why?.find((account) => account.fault) ?? why[0]
  const isNews = !drawn.some((d) => d.line === explanation?.repeats)
  const lines = new Set([...sentencesOf({ ...step, events, clients }, stepBefore()), isNews && explanation?.text].filter(Boolean))
  return paragraph('reason', [...lines].map((line) => [sentence(line), ' ']))
}

// duringWaves confirms the user's answer at once. The rest of the narration describes the result, so it waits.
function duringWaves({ at, result }) {
  const { question } = result.film.steps[at]
  const right = question?.answers.find((answer) => answer.right)
  const progress = play.at < at ? 'The messages arrive in waves …' : `Wave ${play.at - at + 1} has arrived …`
  return [right && answeredQuestion({ ...question, answers: [{ ...right, reply: '' }] }), paragraph('reason', progress)]
}

// narration returns the pane's paragraphs, from top to bottom. The list has a falsy value in place of
// each paragraph that does not apply. The function fill in dom.js omits such values.
function narration({ reason }) {
  const { film, at, abandoned, source, puzzle, error, waves } = play
  if (waves) return duringWaves(waves)
  const step = film.steps[narratedStep()]
  const next = film.steps[at + 1]
  const alerts = [
    (error || step.answer) && el('p', { class: 'refusal', role: 'alert' }, sentence(error || step.answer)),
    isViolated() && !isRecording() && verdict(film.broken),
  ]
  const inspected = film.steps[at].way.find((m) => m.id === play.inspected)
  if (inspected) return [alerts, messageInspector(inspected)]
  if (play.mode !== 'manual') return [alerts, runningNarration()]
  const isNarrated = isViolated() || step.note || step.question
  return [
    alerts,
    step.question && answeredQuestion(step.question),
    puzzle?.showsSolution && at === 0 && paragraph('', el('b', {}, 'These servers lack this rule: '), rich(puzzle.rule)),
    paragraphs(step.note),
    !isNarrated && stepBefore() && summary(),
    !next && paragraphs(film.end),
    // The narration of a recording leads up to its verdict.
    isRecording() && isViolated() && narratedStep() <= violatingStep() && verdict(film.broken),
    isRecording() && (isRuleChanged() ? !next : narratedStep() === source.differsAt) && comparison(source),
    isViolated() && puzzle && solution(puzzle),
    next?.question && question(next.question),
    reason && paragraph('', reason),
    !isViolated() && !next && puzzle && puzzleTask(puzzle),
    !next && source && !isRecording() && paragraph('reason', el('b', { class: 'good' }, '✓ Finished. '),
      isWatching() ? ['Press Next, or: ', movesSwitch(), ' '] : 'Press Next, or try any button: Back undoes it. ',
      source.puzzle && el('a', { href: `#solution/${source.puzzle}` }, 'See what happens without this rule')),
    abandoned && paragraph('reason', 'You have left the script. ', el('a', { href: abandoned.link }, `Return to “${abandoned.title}”`)),
  ]
}

function title({ source, puzzle, mode }) {
  if (source) return source.title
  if (puzzle) return `Puzzle ${puzzle.number}`
  return mode === 'manual' ? 'Free play' : 'Raft in slow motion'
}

// editsInWords names at most two files, because the header has no room for more.
function editsInWords(files) {
  const named = files.length > 2 ? [files[0], `${files.length - 1} other files`] : files
  return `on your edit of ${listed(named)}`
}

// spokenNews returns what a screen reader announces besides the narration: the decisions, because the Logs pane is silent.
// In Play, the narration is silent too, because it repeats the earlier steps. The news is then its newest lines.
function spokenNews() {
  if (play.mode === 'manual') return shownDecisions().map((d) => `${d.server} ${d.line}. `)
  const { film: { steps }, at } = play
  return at > 0 && sentencesOf(steps[at], steps[at - 1]).map((line) => [sentence(line), ' '])
}

export function drawStory(next) {
  const { source } = play
  // The step counter ignores quiet steps and waves.
  const { film, at } = play.waves?.result ?? play
  const count = (to) => film.steps.slice(1, to + 1).filter((step) => !step.quiet).length
  $('telling').setAttribute('aria-live', play.mode === 'manual' ? 'polite' : 'off')
  update('telling', narration(next))
  update('spoken', spokenNews())
  $('story').scrollTop = 0
  document.querySelector('.question')?.scrollIntoView({ block: 'nearest' })
  $('count').textContent = `${count(at)} / ${count(film.steps.length)}`
  fill('caption', next.title ?? (next.command && isShown('internals') && inWords(next.command)))
  $('on').disabled = !next.link && !next.command
  $('back').disabled = $('first').disabled = narratedStep() === 0 && play.mode !== 'running'
  $('title').textContent = title(play)
  const scenario = source ?? play.abandoned
  fill('return', scenario?.answers && el('a', { href: scenario.answers }, `← ${originOf(scenario)}`))
  $('own').textContent = play.isOwn ? 'on your own functions' : editsInWords(play.editedFiles)
  $('own').title = play.editedFiles.join('\n')
  $('own').hidden = !play.isOwn && play.editedFiles.length === 0
  update('promises', isViolated() ? violation(film.broken) : '✓ safety properties hold')
  $('promises').title = Object.entries(meanings).map(([name, text]) => `${name}: ${text}`).join('\n')
  $('promises').classList.toggle('bad', isViolated())
  $('promises').hidden = isRecording() || (source && !isViolated())
  document.title = `${$('title').textContent} – Raft playground`
}
