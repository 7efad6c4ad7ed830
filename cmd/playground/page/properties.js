// This file draws the closing page of the lessons, which lists the safety properties of the paper's Figure 3.
import { el, fill } from './dom.js'
import { figure3 } from './story.js'

export const closingPage = { href: '#properties', title: 'What Raft guarantees' }

// films maps each property to a change whose film violates it.
const films = {
  'Election Safety': 'vote-twice',
  'Leader Append-Only': 'leader-deletes-its-entries',
  'Log Matching': 'previous-term-not-checked',
  'Leader Completeness': 'vote-ignores-the-log',
  'State Machine Safety': 'follower-commits-unverified-entries',
}

function row([name, meaning]) {
  const link = el('a', { href: `#what-if/${films[name]}/0`, 'aria-label': `Watch it break: ${name}` }, '▶ Watch it break')
  return el('li', {}, el('b', {}, name), el('span', {}, `${meaning}.`), link)
}

export function drawProperties() {
  document.title = `${closingPage.title} – Raft playground`
  fill('figure-3', Object.entries(figure3).map(row))
}
