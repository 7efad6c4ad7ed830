// This file is the entry point. It runs the actions for gestures and URL changes, and redraws all
// panes after each action. Read it first, and then play.js.
import { awaitClient, canRun, runToNextDecision, startClock, visiblePhase } from './clock.js'
import { drawCode, drawDiff, drawEvents } from './code.js'
import { $, useLabels } from './dom.js'
import { listenForGestures } from './gestures.js'
import { upcoming } from './guide.js'
import { drawServerInspector } from './inspector.js'
import { drawLanes } from './lanes.js'
import { answerLogs, openLogs } from './logs.js'
import { closeMenus, drawClusterMoves, toggleMenu } from './moves.js'
import { drawMotion, drawNetwork } from './network.js'
import { playOpening, toggleOpening } from './opening.js'
import { address, back, begin, closeMessage, decode, endWaves, execute, forward, goTo, hiddenDetails, inspectsMessage, isCrowded, isRecording, isRuleChanged, isViolated, isWatching, lastStep, openAddress, pause, play, request, rewind, scriptFile } from './play.js'
import { drawProperties } from './properties.js'
import { drawQuestions, loadQuestions, showChange } from './questions.js'
import { drawControls, timeOf } from './running.js'
import { drawServers } from './servers.js'
import { drawStart, markFinished } from './start.js'
import { loadSet, saveSet } from './storage.js'
import { drawStory } from './story.js'
import { beginVisit, currentVisit, endVisit } from './visit.js'
import { drawWaveButton, playWave, stepThroughWaves } from './waves.js'
import { predict } from './whatif.js'
import { capitalize } from './words.js'

const fetchList = (path) => request(path).then((r) => r.json())
const numbered = (puzzles) => puzzles.map((p, k) => ({ ...p, number: k + 1 }))

// next describes what the Next button does (see upcoming in guide.js).
let next
// openPanes holds the IDs of the optional panes that the user has opened: the timeline and the code.
const openPanes = loadSet('panes')
// addressTimer is the timer of the pending update of the URL.
let addressTimer
// queue is a promise that resolves when the last enqueued action has run and has been drawn.
let queue = Promise.resolve()

// enqueue runs an action after all earlier actions, and then redraws. An action may wait for the Go
// server, so without the queue a quick second click would start from an outdated state. After an
// idle tick, the panes stay as they are, and drawFrame moves the picture.
//
// An action applies to the result of a step, so it first ends the step's waves. It gets those waves, or null.
// An action that only looks at the present wave sets keepsWaves.
//
// An action is dropped if its visit is over before its turn (see visit.js). With a visit of null, it always runs.
// The option reveals is the ID of an element to scroll to after the redraw.
//
// document.body has the attribute data-ready while the queue is empty. The browser tests wait for that
// attribute.
function enqueue(action, { keepsWaves = false, visit = currentVisit(), reveals } = {}) {
  delete document.body.dataset.ready
  const redraw = (outcome) => (outcome === 'idle' ? drawFrame() : draw())
  const act = async () => {
    const { waves } = play
    if (!keepsWaves) endWaves()
    return action(waves)
  }
  const takeTurn = async () => {
    if (visit?.isOver) return
    const outcome = await act().catch(showError)
    redraw(outcome)
    if (reveals) $(reveals).scrollIntoView({ block: 'nearest' })
  }
  const drawn = queue.then(takeTurn).catch(console.error)
  queue = drawn
  return drawn.then(() => {
    if (queue === drawn) document.body.dataset.ready = ''
  })
}

function showError(error) {
  console.error(error)
  play.error = error.message
  pause()
}

// route shows what the URL selects, or else the reason why that cannot be shown.
async function route() {
  leavePage()
  try {
    await openPage()
  } catch (error) {
    console.error(error)
    $('cause').textContent = capitalize(error.message.trim())
    document.title = 'Raft playground'
    showPage('failure')
  }
}

// enqueueRoute leaves the page at once, because the actions that are still queued could overwrite the new URL.
function enqueueRoute() {
  leavePage()
  enqueue(route, { visit: null })
}

function leavePage() {
  endVisit()
  pause()
  $('test').close()
  closeMenus()
  resetCopyButton()
}

async function loadLists() {
  if (play.scripts.length > 0) return
  const lists = [fetchList('scripts.json'), fetchList('mutants.json').then(numbered), fetchList('edits.json')]
  const [scripts, puzzles, editedFiles] = await Promise.all(lists)
  Object.assign(play, { scripts, puzzles, editedFiles })
}

// openPage opens the start page, the closing page, typed logs, the list of questions or a play.
async function openPage() {
  useLabels([])
  const [kind, text, film] = location.hash.slice(1).split('/')
  const isFilmOfChange = kind === 'real-rule' || (kind === 'what-if' && film)
  if (!isFilmOfChange) play.comesFromClosingPage = kind === 'properties'
  // The opening film does not wait for the lists.
  await Promise.all([loadLists(), kind === '' && playOpening()])
  if (kind === '') {
    drawStart(play.scripts, play.puzzles)
    showPage('start')
  } else if (kind === 'properties') {
    drawProperties()
    showPage('properties')
  } else if (kind === 'logs' && !film) {
    showPage('logs')
    await openLogs(text && decode(text))
  } else if (['questions', 'what-if'].includes(kind) && !film) {
    await loadQuestions()
    drawQuestions()
    document.title = 'Questions – Raft playground'
    showPage('questions')
    if (text) showChange(text)
    else $('search').focus({ preventScroll: true })
  } else {
    await openAddress(location.hash)
    showPage('stage')
  }
}

// scrolled holds how far each page was scrolled, so that a reader returns from a film to its question.
const scrolled = {}

function showPage(id) {
  const pages = ['loading', 'start', 'properties', 'logs', 'questions', 'stage', 'failure']
  scrolled[pages.find((page) => !$(page).hidden)] = scrollY
  for (const page of pages) $(page).hidden = page !== id
  scrollTo(0, id === 'stage' ? 0 : scrolled[id])
  beginVisit()
}

// drawFrame draws what moves between the steps.
function drawFrame() {
  drawMotion(visiblePhase(), next)
  if (play.mode !== 'manual') $('count').textContent = timeOf(play.film.steps[play.at])
}

function drawOptionalPanes() {
  for (const button of document.querySelectorAll('header [data-pane]')) {
    const isOpen = openPanes.has(button.dataset.pane)
    button.ariaPressed = isOpen
    $(button.dataset.pane).hidden = !isOpen
  }
  // The picture has room for only one neighbor, so a server's state then moves below the logs.
  $(openPanes.size > 0 ? 'now' : 'network').after($('state'))
  if (openPanes.has('past')) drawLanes(play, next.messages)
  if (openPanes.has('why')) drawCodePane()
}

// drawCodePane lists the step's events, and shows the code behind the event that the user has chosen, if any.
// The pane has only the shipped code, so for a changed rule it shows the change instead.
function drawCodePane(chosen) {
  const event = drawEvents(chosen)
  if (isRuleChanged()) drawDiff(play.source.diff)
  else if (isViolated() && play.puzzle && chosen === undefined) drawDiff(play.puzzle.diff)
  else drawCode(event)
}

// draw rebuilds every pane from the object play, which holds the state of the web UI.
function draw() {
  if (!play.film || $('stage').hidden) return
  const focused = document.activeElement
  if (!$('network').contains($('ring'))) $('network').prepend($('ring')) // The start page has borrowed the picture.
  $('stage').dataset.mode = play.mode
  $('stage').dataset.unexplained = hiddenDetails().join(' ')
  $('stage').style.setProperty('--servers', play.film.steps[play.at].servers.length)
  $('stage').classList.toggle('crowded', isCrowded())
  $('stage').classList.toggle('watching', isWatching())
  $('stage').classList.toggle('recording', isRecording())
  $('stage').classList.toggle('in-waves', Boolean(play.waves))

  next = upcoming(play)
  drawOptionalPanes()
  drawServers(next.command)
  drawClusterMoves(next.command)
  drawNetwork()
  drawServerInspector()
  drawStory(next)
  drawControls()
  drawWaveButton()
  awaitClient()
  drawFrame()

  if (!focused.isConnected || focused.disabled || focused.hidden) restoreFocus(focused)
  if (play.waves) return playWave(draw, (share) => drawMotion(share, next))
  updateAddress()
  recordProgress()
}

// restoreFocus moves the keyboard focus away from a button that draw has removed, disabled or hidden. It
// prefers the inspector, if that is open, and then the same command or menu. Its next choice is a
// button for the same server, link or message, and its last choice is the Next button.
function restoreFocus({ dataset }) {
  const buttons = [...document.querySelectorAll('button, summary, [role=button]')]
  const withSame = (key) => buttons.filter((b) => dataset[key] && b.dataset[key] === dataset[key])
  // A server's inspector stays open while the user makes moves, and must not take the focus from them.
  const prefersInspector = inspectsMessage() || 'inspect' in dataset
  const inspector = prefersInspector ? document.querySelectorAll('#inspector button') : []
  const lastChoice = $(play.mode === 'manual' ? 'on' : 'toggle')
  for (const button of [...inspector, ...['cmd', 'menu', 'of'].flatMap(withSame), lastChoice]) {
    button.focus({ preventScroll: true })
    if (document.activeElement === button) return // A hidden or disabled button refuses the focus.
  }
}

// updateAddress writes the current play into the URL, once nothing has been drawn for 200 ms.
function updateAddress() {
  clearTimeout(addressTimer)
  const { hash } = location
  const visit = currentVisit()
  addressTimer = setTimeout(() => {
    // The URL changes a moment before the hashchange event ends the visit.
    const hasLeft = visit.isOver || location.hash !== hash
    if (!hasLeft && !play.waves) history.replaceState(null, '', address())
  }, 200)
}

// recordProgress marks a scenario as finished when the user reaches its last step. It marks a puzzle as
// finished when the user solves it.
function recordProgress() {
  const { at, source, puzzle } = play
  if (at !== lastStep()) return
  if (source && !source.answers) markFinished(`#${source.chapter}/${source.name}`)
  if (puzzle && !puzzle.showsSolution && isViolated()) markFinished(`#puzzle/${puzzle.number}`)
}

// pressNext shows the next step. After the last step, it lets time pass, opens the next scenario or
// executes the suggested command. During waves, it only skips to their result.
async function pressNext(waves) {
  if (waves) return
  if (play.at < lastStep()) {
    forward()
  } else if (play.mode !== 'manual') {
    await runToNextDecision()
  } else if (next.link) {
    history.pushState(null, '', next.link)
    await route()
  } else if (next.command) {
    await execute(next.command)
  }
}

// pressCommand executes a button's command. In a scenario, delivering one of the next step's messages acts
// like Next, because executing only a part of the step would abandon the scenario.
async function pressCommand(command) {
  const isExpected = command.startsWith('deliver ') && next.messages.has(play.inspected)
  if (play.source && isExpected) forward()
  else await execute(command)
}

function chooseAnswer(k) {
  const { answers } = play.film.steps[play.at + 1].question
  if (answers[k].right) forward()
  else play.wrongAnswers.add(Number(k))
}

// copyLink also puts the link into the address bar, because a site without HTTPS has no clipboard.
async function copyLink() {
  history.replaceState(null, '', address())
  try {
    await navigator.clipboard.writeText(location.href)
    $('copy').textContent = '✓ copied'
  } catch {
    $('copy').textContent = 'copy it from the address bar'
  }
  setTimeout(resetCopyButton, 3000)
}

function resetCopyButton() {
  $('copy').textContent = 'copy link'
}

// pauseFor enqueues an action that needs the servers to stand still.
function pauseFor(action, options) {
  return enqueue((waves) => {
    pause()
    return action(waves)
  }, options)
}

function togglePane(id) {
  if (!openPanes.delete(id)) openPanes.add(id)
  saveSet('panes', openPanes)
}

function toggleClock() {
  closeMessage()
  play.mode = play.mode !== 'running' && canRun() ? 'running' : 'paused'
}

// inspect opens a message by its ID, or a server by its name. An empty argument closes the inspector.
function inspect(id) {
  play.inspected = Number(id) || id || null
}

function showScript() {
  $('text').value = scriptFile()
  $('test').showModal()
}

async function replaceLogs(text) {
  const focused = document.activeElement
  await openLogs(text)
  if (!focused.isConnected) restoreFocus(focused)
}

// navigation maps the values of data-go to functions. Any other value is the number of a step.
const navigation = { first: rewind, back, on: pressNext }

function navigate(where, waves) {
  if (navigation[where]) return navigation[where](waves)
  goTo(Math.min(Number(where), waves?.at ?? Infinity)) // Each wave has counted as a step of its own.
}

// enqueueMove ignores a move during waves, because it would apply to their result, and not to the picture shown.
function enqueueMove(move) {
  if (!play.waves) enqueue(move)
}

// actions maps a button's data attribute to its handler, which receives the attribute's value. For
// example, a click on <button data-cmd="timeout n1"> calls actions.cmd('timeout n1'). The actions cut and
// pause have no button: they belong to a drag, and to a press on a moving message.
const actions = {
  cmd: (command) => enqueueMove(() => pressCommand(command)),
  cut: (command) => command && enqueueMove(() => execute(command)),
  pause: () => enqueue(pause),
  menu: toggleMenu,
  opening: toggleOpening,
  toggle: () => enqueue(toggleClock),
  go: (where) => pauseFor((waves) => navigate(where, waves)),
  wave: () => enqueue(stepThroughWaves, { keepsWaves: true }),
  answer: (k) => enqueue(() => chooseAnswer(k)),
  event: (k) => drawCodePane(k),
  predict: (choice) => enqueue(() => predict(choice)),
  play: () => enqueue(() => begin($('text').value, { puzzle: play.puzzle, isOwn: play.isOwn, mode: play.mode })),
  script: () => pauseFor(showScript),
  copy: () => pauseFor(copyLink),
  inspect: (id) => pauseFor(() => inspect(id), { keepsWaves: true, reveals: 'state' }),
  logs: (text) => enqueue(() => replaceLogs(text)),
  hint: () => enqueue(() => { play.showsHint = true }),
  moves: () => enqueue(() => { play.wantsMoves = !play.wantsMoves }, { reveals: 'common' }),
  pane: (id) => enqueue(() => togglePane(id), { keepsWaves: true, reveals: id }),
}

listenForGestures(actions)
addEventListener('hashchange', enqueueRoute)
addEventListener('resize', () => play.waves || draw())
$('speed').addEventListener('input', drawControls)
$('search').addEventListener('input', drawQuestions)
// The answers wait for a pause in the typing, because half a line is often a mistake.
let typingTimer
$('typed').addEventListener('input', () => {
  clearTimeout(typingTimer)
  const visit = currentVisit()
  typingTimer = setTimeout(() => enqueue(answerLogs, { visit }), 400)
})
startClock(enqueue, drawFrame)
enqueueRoute()
