// @ts-check
// This file picks the decisions that the Logs pane shows, and draws their lines. The Go code has made the
// comparisons (see tests/sim/play/decisions.go).
import { el } from './dom.js'
import { isShown, play, shownSteps, stepBefore } from './play.js'

/** @typedef {{ server: string, index: number, term: number }} EntryRef */
/** @typedef {{ topic: string, line: string, entries: EntryRef[], fault?: boolean, voters?: number }} Decision */
/** @typedef {Decision & { server: string }} ShownDecision */
/** @typedef {{ k: string, at: number, term: number, decision?: Decision }} RuleEvent */

/**
 * rank says which of a server's decisions matters most: a broken rule, and then a truncation.
 * @param {Decision} decision
 */
const rank = ({ fault, topic }) => (fault ? 2 : Number(topic === 'truncations'))

/**
 * shownDecisions returns the decisions of the narrated step, at most one for each server. Of a server's decisions
 * with the same rank, the latest is shown, even if a quiet step has made it. An earlier one may contradict the picture.
 * @returns {ShownDecision[]}
 */
export function shownDecisions() {
  if (!stepBefore() || !isShown('internals') || play.mode === 'running') return []
  /** @type {{ events: RuleEvent[], waves?: object[] }[]} */
  const [narrated, ...quiet] = shownSteps()
  /** @type {Map<string, ShownDecision>} */
  const chosen = new Map()
  for (const event of [narrated, ...quiet].flatMap((step) => step.events)) {
    const { at, term, decision } = event
    const server = play.film.steps[play.at].servers[at - 1]
    if (event.k === 'crashed') chosen.delete(server.name)
    if (!decision) continue
    const rival = chosen.get(server.name)
    const isPreferred = rival ? rank(decision) >= rank(rival) : narrated.events.includes(event)
    if (decision.fault || (server.term === term && isPreferred)) chosen.set(server.name, { ...decision, server: server.name })
  }
  const all = [...chosen.values()].filter((d) => isShown(d.topic)).sort((a, b) => a.server.localeCompare(b.server))
  // If waves have led to a commit, a truncation or a broken rule, the votes and checks before it are long past.
  const results = all.filter((d) => rank(d) > 0 || d.topic === 'commits')
  return narrated.waves && results.length > 0 ? results : all
}

/**
 * isCompared reports whether one of the decisions has compared an entry.
 * @param {Decision[]} decisions
 * @param {EntryRef} entry
 */
export function isCompared(decisions, { server, index, term }) {
  return decisions.some((d) => d.entries.some((e) => e.server === server && e.index === index && e.term === term))
}

/**
 * decisionLine draws a server's line, with its values in bold. Servers that have decided alike share the line of
 * the first. An empty line keeps the logs in place from step to step.
 * @param {ShownDecision[]} decisions
 * @param {{ name: string, voters?: string[] }} server
 */
export function decisionLine(decisions, { name, voters }) {
  const own = decisions.find((d) => d.server === name)
  const [first, ...others] = decisions.filter((d) => d.line === own?.line)
  if (!own || own !== first) return el('p', { class: 'decision' })
  const words = own.line.split(/(?<= )(\d+|n\d|null)\b/).map((part, k) => (k % 2 ? el('b', {}, part) : part))
  const also = others.length > 0 && ` (so ${others.length > 1 ? 'do' : 'does'} ${others.map((d) => d.server).join(', ')})`
  // A commit can start the next change of the members, and the picture then shows the new voters.
  const earlierVoters = own.voters !== undefined && own.voters !== voters?.length && ` (voters then: ${own.voters})`
  return el('p', { class: own.fault ? 'decision fault' : 'decision' }, `${name} `, words, earlierVoters, also)
}
