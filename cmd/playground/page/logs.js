// This file draws the page "Your own logs". Package typedlogs reads the text and gives all answers.
import { $, el, fill, update, useLabels } from './dom.js'
import { askAboutLogs, logsAddress } from './play.js'
import { capitalize, listed } from './words.js'

const examples = {
  'Figure 7': `# (L) was the leader.
(L) 1 1 1 4 4 5 5 6 6 6 down
(a) 1 1 1 4 4 5 5 6 6
(b) 1 1 1 4
(c) 1 1 1 4 4 5 5 6 6 6 6
(d) 1 1 1 4 4 5 5 6 6 6 7 7
(e) 1 1 1 4 4 4 4
(f) 1 1 1 2 2 2 3 3 3 3 3`,
  'Figure 8 (c)': 'S1: 1 2 4 down\nS2: 1 2\nS3: 1 2\nS4: 1\nS5: 1 3',
  'Figure 8 (e)': 'S1: 1 2 4 down\nS2: 1 2 4\nS3: 1 2 4\nS4: 1\nS5: 1 3',
}

// maxAsked is beyond the longest text that gets an answer. The rest of a huge text need not be sent to be refused.
const maxAsked = 5000

const symbols = { wins: '✓', loses: '✕', safe: '✓', losable: '!', undecided: '?', possible: '✓', impossible: '✕' }

// picture draws the logs as the paper does, and marks each entry with its fate.
function picture({ servers, first, fates = [] }) {
  const last = Math.max(first, ...servers.map((s) => s.log.length))
  const indexes = Array.from({ length: last - first + 1 }, (_, k) => first + k)
  const cell = (index, term) => {
    const fate = fates.find(({ entries }) => entries.includes(`${index}@${term}`))
    return el('td', { class: fate?.verdict, title: fate?.text }, term)
  }
  const button = (name, move, toggled) => el('button', { 'data-logs': toggled, 'data-of': name, 'aria-label': `${name}: ${move}` }, move)
  const row = ({ log, down, toggled }, k) => el('tr', { class: down && 'down' },
    el('th', { scope: 'row' }, `n${k + 1}`), indexes.map((index) => cell(index, log[index - 1])),
    el('td', {}, button(`n${k + 1}`, down ? 'restart' : 'crash', toggled)))
  return [el('tr', {}, ['index', ...indexes].map((index) => el('th', { scope: 'col' }, index))), servers.map(row)]
}

function repairTable(followers) {
  const headings = ['follower', 'prevLogIndex', 'deletes', 'receives']
  const row = ({ name, down, rejected, accepted, deleted, received }) => el('tr', {},
    el('th', { scope: 'row' }, name, down && el('small', {}, ' on restart')),
    el('td', {}, rejected?.map((index) => [el('s', {}, index), ' → ']), el('span', { class: 'good' }, `${accepted} ✓`)),
    el('td', { class: deleted && 'bad' }, deleted || 'nothing'), el('td', {}, received))
  return el('table', {}, el('tr', {}, headings.map((text) => el('th', { scope: 'col' }, text))), followers.map(row))
}

function claim({ verdict, text, reasons, followers, film, step }) {
  return el('li', { class: 'claim' },
    el('i', { class: verdict, 'aria-hidden': 'true' }, symbols[verdict]), el('b', {}, text),
    film && el('a', { href: `${logsAddress($('typed').value)}/${film}/${step}` }, '▶ Watch'),
    followers ? repairTable(followers) : reasons && el('p', {}, reasons.join(' ')))
}

function drawAnswer(answer) {
  const { servers, term, quorum, origin, history: events = [], elections, fates, repairs } = answer
  const winners = elections.flatMap(({ verdict }, k) => (verdict === 'wins' ? [`n${k + 1}`] : []))
  fill('marked', picture(answer))
  fill('origin', claim(origin))
  fill('terms', events.map((event) => el('li', {}, el('b', {}, `Term ${event.term}. `), event.text)))
  $('history').hidden = events.length === 0
  fill('assumed-term', `${term}`)
  update('winners', el('b', {}, listed(winners) || 'No server', ' can win. '),
    `It takes ${quorum} of ${servers.length} votes, however many servers are down. `)
  fill('candidates', elections.map(claim))
  fill('fates', fates?.map(claim) ?? el('li', {}, 'These logs have no entries.'))
  fill('repairs', repairs?.map(claim) ?? el('li', {}, 'Without a winner, no log changes.'))
}

// answerLogs answers for the text in the box, and keeps that text in the URL.
export async function answerLogs() {
  const { hash } = location
  const text = $('typed').value.slice(0, maxAsked).toWellFormed()
  const answer = await askAboutLogs(text).catch((error) => ({ mistake: `the playground does not respond: ${error.message}` }))
  if ($('logs').hidden || location.hash !== hash) return // The user has left meanwhile.
  history.replaceState(null, '', logsAddress(text))
  useLabels(answer.servers)
  update('mistake', answer.mistake && `${capitalize(answer.mistake)}.`)
  update('notes', answer.notes?.join(' '))
  $('typed').ariaInvalid = Boolean(answer.mistake)
  $('answers').hidden = $('figure').hidden = Boolean(answer.mistake)
  if (!answer.mistake) drawAnswer(answer)
}

export function openLogs(text = examples['Figure 8 (c)']) {
  document.title = 'Your own logs – Raft playground'
  fill('examples', Object.entries(examples).map(([name, logs]) => el('a', { href: logsAddress(logs) }, name)))
  $('typed').value = text
  return answerLogs()
}
