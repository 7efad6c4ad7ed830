// A play is a script, and the server's film of it says what happened. The rest is where the reader stands.

export const play = {
  scripts: [], // lessons and transcripts
  puzzles: [],
  film: null,
  at: 0, // the step that is shown
  seen: 0, // the last step that was shown before
  source: null, // the lesson or transcript, until a move leaves it
  left: null, // what a move has left, with a link to that step
  puzzle: null,
  wrong: new Set(), // answers that were tried
  refusal: '', // why the last command had no effect
}

export const last = () => play.film.steps.length - 1
export const isBroken = () => Boolean(play.film.broken) && play.at === last()

// run plays a script. A static site has window.play, which is the same code as WebAssembly.
export async function run(text, mutant = '') {
  if (window.play) return JSON.parse(await window.play(text, mutant))
  const response = await fetch(`play${mutant && `?mutant=${encodeURIComponent(mutant)}`}`, { method: 'POST', body: text })
  if (!response.ok) throw new Error(await response.text())
  return response.json()
}

// begin plays a script and shows step at of it, or the last one.
export async function begin(text, { at, source = null, puzzle = null }) {
  const film = await run(text, puzzle?.name)
  const [start] = film.steps
  if (!start?.servers.length) throw new Error(start?.answer ?? 'a script begins with a command such as cluster 3')
  Object.assign(play, { film, source, puzzle, left: null, seen: 0 })
  go(at ?? last())
  if (at === 0) first()
}

export function go(to) {
  play.at = Math.max(0, Math.min(last(), to))
  play.seen = Math.max(play.seen, play.at)
  play.wrong.clear()
  play.refusal = ''
}

const isQuiet = (k) => play.film.steps[k]?.quiet

// afterQuiet passes over steps that only prepare what follows.
function afterQuiet(k) {
  while (isQuiet(k + 1)) k++
  return k
}

// told is the step that the story is about: the last one that was not quiet.
export function told() {
  let k = play.at
  while (k > 0 && isQuiet(k)) k--
  return k
}

export const first = () => go(afterQuiet(0))
export const forward = () => go(afterQuiet(play.at + 1))
export const back = () => go(afterQuiet(told() - 1))

const commands = (steps) => steps.map((step) => step.cmd + (step.quiet ? ' quietly' : ''))

// act carries out a command after the step that is shown. What followed that step is cut.
export async function act(command) {
  if (play.film.steps[play.at + 1]?.cmd === command) return forward()
  const script = [...commands(play.film.steps.slice(0, play.at + 1)), command]
  const film = await run(script.join('\n'), play.puzzle?.name)
  const step = film.steps[script.length - 1]
  if (!step || step.answer) {
    play.refusal = step?.answer ?? ''
    return
  }
  const here = link()
  const cuts = play.at < last()
  if (play.source) Object.assign(play, { left: { ...play.source, link: here }, source: null })
  Object.assign(play, { film, seen: 0 })
  go(last())
  if (!cuts) return
  history.replaceState(null, '', here)
  history.pushState(null, '', link()) // the browser's way back restores what was cut
}

// text is the play as a file of tests/scripts.
export function text() {
  const title = `# ${play.source?.title ?? 'Say here what this shows.'}`
  return [title, ...commands(play.film.steps).map((line) => `${line}\n----\n`)].join('\n')
}

const encode = (part) => encodeURIComponent(part).replace(/%20/g, '+').replace(/%3D/g, '=')
const decode = (part) => decodeURIComponent(part.replace(/\+/g, ' '))

// link is an address that contains the play: #CHAPTER/NAME/STEP, #free/STEP/COMMAND/… or
// #puzzle/NUMBER/STEP/COMMAND/…
export function link() {
  const { source, puzzle, at, film } = play
  if (source) return `#${source.chapter}/${source.name}/${at}`
  const kind = puzzle ? [puzzle.shown ? 'solution' : 'puzzle', puzzle.number] : ['free']
  return `#${[...kind, at, ...commands(film.steps).map(encode)].join('/')}`
}

// follow plays what such an address contains.
export async function follow(address) {
  const [kind, ...rest] = address.slice(1).split('/').map(decode)
  const step = (part) => (part ? Number(part) || 0 : undefined)
  if (kind === 'free') return begin(rest.slice(1).join('\n'), { at: step(rest[0]) })
  const puzzle = play.puzzles[rest[0] - 1]
  if ((kind === 'puzzle' || kind === 'solution') && puzzle) {
    const shown = kind === 'solution'
    const start = shown ? puzzle.script : puzzle.script.match(/^cluster.*/m)[0]
    return begin(rest.slice(2).join('\n') || start, { at: step(rest[1]) ?? 0, puzzle: { ...puzzle, shown } })
  }
  const source = play.scripts.find((s) => s.chapter === kind && s.name === rest[0])
  if (!source) throw new Error('this page has no such script')
  return begin(source.script, { at: step(rest[1]) ?? 0, source })
}
