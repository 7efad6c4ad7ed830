// This file draws the buttons for moves: those of each server beside its log, and those of the whole
// cluster below the picture. The moves for a single message are in inspector.js.
import { el, fill } from './dom.js'
import { isRecording, isWatching, play } from './play.js'
import { inWords } from './words.js'

// columns gives each frequent command a fixed column. Commands that share a column are never offered together.
const columns = { timeout: 1, heartbeat: 1, crash: 2, start: 2, cut: 3 }

const phone = matchMedia('(max-width: 760px)')

const nameOf = ({ cmd }) => cmd.split(' ')[0]

// serverMoves returns the buttons for a server's moves. Moves without a column go into the "⋯" menu. So do
// those that fire a timer, if a clock does that anyway, and all moves on a phone.
export function serverMoves(number, nextCommand) {
  if (isWatching()) return null
  const moves = play.film.steps[play.at].moves.filter((move) => move.at === number)
  const firstColumn = play.mode === 'manual' ? 1 : 2
  const hasColumn = (move) => !phone.matches && columns[nameOf(move)] >= firstColumn
  // A scenario starts a server without the option noticed, and the button must not leave that scenario.
  const commandOf = (move) => (move.cmd === `${nextCommand} noticed` ? nextCommand : move.cmd)
  const button = (move) => el('button', {
    class: commandOf(move) === nextCommand && 'expected', 'data-cmd': commandOf(move), 'data-of': `n${number}`,
    'aria-label': `n${number}: ${move.label}`, style: hasColumn(move) && `grid-column:${columns[nameOf(move)]}`,
  }, move.label)
  const inMenu = moves.filter((move) => !hasColumn(move))
  // The clock redraws the servers at each event, which must not close a menu.
  const isOpen = Boolean(document.querySelector(`details[open] > [data-menu=n${number}]`))
  const summary = el('summary', { 'aria-label': `n${number}: more`, title: 'more', 'data-menu': `n${number}` }, '⋯')
  return el('div', { class: 'actions' }, moves.filter(hasColumn).map(button),
    inMenu.length > 0 && el('details', { open: isOpen }, summary, el('div', {}, inMenu.map(button))))
}

// closeMenus closes the servers' menus, except for a menu that contains the given element. It reports whether it closed any.
export function closeMenus({ except = null } = {}) {
  const menus = [...document.querySelectorAll('#servers details[open]')].filter((menu) => !menu.contains(except))
  for (const menu of menus) {
    if (menu.contains(document.activeElement)) menu.querySelector('summary').focus({ preventScroll: true })
    menu.open = false
  }
  return menus.length > 0
}

// toggleMenu finds a server's menu by its name, because the clock may have redrawn the menu since the press began.
export function toggleMenu(name) {
  const menu = document.querySelector(`[data-menu=${name}]`)?.parentElement
  closeMenus({ except: menu })
  menu?.toggleAttribute('open')
}

// movesSwitch returns a button that shows or hides the moves in a scenario.
export const movesSwitch = () => el('button', { 'data-moves': true, 'data-of': 'moves' }, isWatching() ? 'Try your own moves' : 'hide moves')

// drawClusterMoves offers a write to each leader. Without a leader, it offers a write that will be rejected.
export function drawClusterMoves(nextCommand) {
  if (isWatching()) return fill('common', !isRecording() && movesSwitch())
  const { moves, servers } = play.film.steps[play.at]
  const button = (label, cmd) => el('button', {
    class: cmd && cmd === nextCommand && 'expected', 'data-cmd': cmd, title: cmd && inWords(cmd), disabled: !cmd,
  }, label)
  const common = (name) => servers.length > 1 && moves.find((move) => !move.at && nameOf(move) === name)?.cmd
  const writes = moves.filter((move) => nameOf(move) === 'set' && servers[move.at - 1])
  const toLeaders = writes.filter((move) => !move.rare)
  const offered = toLeaders.length ? toLeaders : writes.slice(0, 1)
  fill('common',
    offered.map((move) => button(`${move.label} at n${move.at}`, move.cmd)),
    play.mode === 'manual' && [button('deliver all', common('deliver')), button('until idle', common('settle'))],
    common('reconnect') ? button('reconnect', common('reconnect')) : button('partition', common('cut')),
    play.source && movesSwitch())
}
