// This file holds the state of the web UI, and the functions that change it. No Raft logic runs in
// JavaScript: runScript sends a script to the Go code, which returns a film. A film has one step per
// command, with the command's events and the resulting state (see tests/sim/play/film.go).

export const play = {
  // scripts lists the scenarios: lessons, transcripts and replayed elections.
  scripts: [],
  puzzles: [],
  film: null,
  // at is the index of the current step in film.steps.
  at: 0,
  // seen is the index of the furthest step that the user has reached. The timeline hides later steps.
  seen: 0,
  // source is the scenario that is being played. It becomes null when the user executes a command that
  // is not the scenario's next step.
  source: null,
  // abandoned is the scenario that the user left by executing such a command, or null. abandoned.link
  // is the address that returns to the scenario, at the step where the user left it: abandoned.at.
  abandoned: null,
  // puzzle is the puzzle that is being played. Its field showsSolution is set for a #solution address.
  puzzle: null,
  // inRunningView is set in the running view, and isRunning while that view is not paused.
  inRunningView: false,
  isRunning: false,
  // isStepping is set until the servers run, and again when the user goes back or forward.
  isStepping: true,
  // wrongAnswers holds the indexes of the wrong answers that the user has given to the current question.
  wrongAnswers: new Set(),
  // error says why the user's last action had no effect.
  error: '',
}

export const lastStep = () => play.film.steps.length - 1

// isViolated reports whether the current step failed a safety check. A film ends at its first failure,
// so only the last step can have failed.
export const isViolated = () => Boolean(play.film.broken) && play.at === lastStep()

// runScript returns the film of a script. If a mutant is named, the script runs with that mutant's bug.
// The film omits the steps before the index first.
export async function runScript(script, mutant = '', first = 0) {
  // On the static site, site.js defines window.play, which runs the same Go code as WebAssembly.
  if (window.play) return JSON.parse(await window.play(script, mutant, first))
  const query = new URLSearchParams({ mutant, first })
  const response = await fetch(`play?${query}`, { method: 'POST', body: script })
  if (!response.ok) throw new Error(await response.text())
  return response.json()
}

// begin runs a script and opens its film, in place of the film that was open. The option "at" selects
// the step to show, by default the last step.
export async function begin(script, { at, source = null, puzzle = null, inRunningView = false }) {
  const film = await runScript(script, puzzle?.name)
  const [start] = film.steps
  if (!start?.servers.length) throw new Error(start?.answer ?? 'a script begins with a command such as cluster 3')
  Object.assign(play, { film, source, puzzle, inRunningView, isRunning: false, isStepping: true, abandoned: null, seen: 0 })
  goTo(at ?? lastStep())
  if (at === 0) rewind()
}

export function setRunning(isRunning) {
  play.isRunning = isRunning
  play.isStepping = false
}

export function goTo(step) {
  play.at = Math.max(0, Math.min(lastStep(), step))
  play.seen = Math.max(play.seen, play.at)
  play.wrongAnswers.clear()
  play.error = ''
}

// A quiet step comes from a command that is marked "quietly", because it only sets up later steps.
// Next and Back do not stop between a step and the quiet steps that follow it.
const isQuiet = (k) => play.film.steps[k]?.quiet

// skipQuiet returns the last of the quiet steps that directly follow step k, or k if there are none.
function skipQuiet(k) {
  while (isQuiet(k + 1)) k++
  return k
}

// narratedStep returns the index of the step whose narration and events are shown. That is the
// current step or, if the current step is quiet, the last earlier step that is not.
export function narratedStep() {
  let k = play.at
  while (k > 0 && isQuiet(k)) k--
  return k
}

export const rewind = () => goTo(skipQuiet(0))

// skipIdle returns the nearest step from k on, in the given direction, that is not idle.
function skipIdle(k, direction) {
  while (play.film.steps[k]?.idle && !play.film.steps[k].note) k += direction
  return k
}

export const forward = () => goTo(skipQuiet(skipIdle(play.at + 1, 1)))

// back shows the previous step. At the step where the user left a scenario, it resumes the scenario.
export async function back() {
  goTo(skipQuiet(skipIdle(narratedStep() - 1, -1)))
  if (play.at === play.abandoned?.at) await openAddress(play.abandoned.link)
}

const commandsOf = (steps) => steps.map((step) => step.cmd + (step.quiet ? ' quietly' : ''))

// execute runs a command after the current step, and discards all later steps. But if the next step
// already has this command, execute only moves forward. If the command has no effect, execute only sets
// play.error.
export async function execute(command) {
  if (play.film.steps[play.at + 1]?.cmd === command) return forward()
  await replaceFrom(play.at + 1, command)
}

// runTick lets one tick pass after the current step. It prolongs that step if the step is idle.
export async function runTick() {
  const { idle, cmd } = play.film.steps[play.at]
  if (idle) await replaceFrom(play.at, `run ${Number(cmd.split(' ')[1]) + 1}`)
  else await replaceFrom(play.at + 1, 'run 1')
}

// replaceFrom replaces the steps from the index first on with one command.
async function replaceFrom(first, command) {
  const kept = play.film.steps.slice(0, first)
  const script = [...commandsOf(kept), command]
  const film = await runScript(script.join('\n'), play.puzzle?.name, first)
  const [step] = film.steps
  if (!step || step.answer) {
    play.error = step?.answer ?? ''
    return
  }

  const oldAddress = address()
  const discardsSteps = play.at < lastStep()
  if (play.source) {
    play.abandoned = { ...play.source, link: oldAddress, at: play.at }
    play.source = null
  }
  play.film = { ...film, steps: [...kept, step] }
  play.seen = 0
  goTo(lastStep())
  if (play.at <= play.abandoned?.at) play.abandoned.at = null // Back no longer passes that step.
  if (discardsSteps) {
    // A new history entry lets the browser's back button restore the discarded steps.
    history.replaceState(null, '', oldAddress)
    history.pushState(null, '', address())
  }
}

// scriptFile returns the play's commands in the format of the files in tests/scripts.
export function scriptFile() {
  const title = `# ${play.source?.title ?? 'Say here what this shows.'}`
  return [title, ...commandsOf(play.film.steps).map((line) => `${line}\n----\n`)].join('\n')
}

const encode = (part) => encodeURIComponent(part).replace(/%20/g, '+').replace(/%3D/g, '=')
const decode = (part) => decodeURIComponent(part.replace(/\+/g, ' '))

// address returns a URL fragment from which openAddress can restore the play and its current step:
//
//   #CHAPTER/NAME/STEP                a scenario
//   #free/STEP/COMMAND/…              free play
//   #run/STEP/COMMAND/…               the running view, paused; #run alone starts a new cluster
//   #puzzle/NUMBER/STEP/COMMAND/…     an attempt at a puzzle
//   #solution/NUMBER/STEP/COMMAND/…   a puzzle's solution
export function address() {
  const { source, puzzle, at, film } = play
  if (source) return `#${source.chapter}/${source.name}/${at}`
  const kind = puzzle ? [puzzle.showsSolution ? 'solution' : 'puzzle', puzzle.number] : [play.inRunningView ? 'run' : 'free']
  return `#${[...kind, at, ...commandsOf(film.steps).map(encode)].join('/')}`
}

const parseStep = (part) => (part ? Number(part) || 0 : undefined)

// openAddress begins the play that a URL fragment describes. See address for the formats.
export async function openAddress(fragment) {
  const [kind, ...rest] = fragment.slice(1).split('/').map(decode)
  if (kind === 'run' && !rest.length) {
    // With this seed, the first election comes early, and has only one candidate.
    await begin('cluster 5 random-timeouts seed=10', { inRunningView: true })
    return setRunning(true)
  }
  if (kind === 'free' || kind === 'run') {
    const [step, ...commands] = rest
    return begin(commands.join('\n'), { at: parseStep(step), inRunningView: kind === 'run' })
  }

  const [name, step, ...commands] = rest
  const at = parseStep(step) ?? 0
  const puzzle = play.puzzles[name - 1]
  if ((kind === 'puzzle' || kind === 'solution') && puzzle) {
    const showsSolution = kind === 'solution'
    // A new attempt at a puzzle gets only the solution's first command, which creates the cluster.
    const initial = showsSolution ? puzzle.script : puzzle.script.match(/^cluster.*/m)[0]
    return begin(commands.join('\n') || initial, { at, puzzle: { ...puzzle, showsSolution } })
  }

  // A scenario keeps its number when it gets a new title, so saved links still open.
  const chapter = play.scripts.filter((s) => s.chapter === kind)
  const source = chapter.find((s) => s.name === name) ?? chapter.find((s) => parseInt(s.name) === parseInt(name))
  if (!source) throw new Error('this page has no such script')
  return begin(source.script, { at, source })
}
