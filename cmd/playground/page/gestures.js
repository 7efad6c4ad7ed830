// This file decides what a press of the mouse, a finger or a key means. Only a deliberate gesture may make a move, although
// hands shake, and the page may change under a pointer that stands still. main.js carries out the actions.
import { $ } from './dom.js'
import { closeMenus } from './moves.js'
import { drawKnife, isLongDrag, partitionCommand } from './network.js'
import { isWatching, play } from './play.js'
import { currentVisit } from './visit.js'

const controls = 'a, summary, button, [data-cmd], [data-go], [data-inspect]'

// A mouse may slip by this many pixels during a click.
const slipPixels = 15

// actions maps the name of a control's data attribute to its handler (see main.js).
let actions

// press is the press that is under way, or null. It has its pointerdown event, its control, if any, and its visit. A redraw
// may replace a control before the release, and the browser then sends it no click. So a press remembers its control.
let press = null

// firstMeaning is what the first click of a double click has meant.
let firstMeaning
// isStray is set if the latest press must be ignored.
let isStray = false

// activate calls the handler of a control. The browser itself handles links.
function activate(control) {
  const name = control && !control.disabled && Object.keys(actions).find((key) => key in control.dataset)
  if (!name) return
  if (name !== 'menu') closeMenus()
  actions[name](control.dataset[name])
}

function onPointerDown(event) {
  dropPress()
  const isInPicture = $('ring').contains(event.target)
  const control = event.target.closest(controls)
  const hasClosedMenu = closeMenus({ except: event.target })
  // A press in the picture that closes a menu may inspect, but it must not cut the link that happens to be there.
  const onlyClosesMenu = hasClosedMenu && isInPicture && control?.matches('[data-cmd]')
  const isSecondFinger = event.pointerType === 'touch' && !event.isPrimary
  if (event.button !== 0 || isSecondFinger || onlyClosesMenu) return

  // A finger does not cut, because its swipe scrolls.
  const mayCut = event.pointerType !== 'touch' && isInPicture && !isWatching()
  // The clock stops at the press, because the message might arrive before the release.
  const stopsClock = play.mode === 'running' && control?.matches('.packet, .halo')
  press = { event, control, mayCut, stopsClock, visit: currentVisit() }
  if (stopsClock) actions.pause()
}

// The browser cancels a press when the finger begins to scroll.
function onPointerCancel() {
  if (press?.stopsClock) actions.toggle()
  dropPress()
}

// meaningOf returns what a control does. For a move, that is only the command's name, because each write has a new value.
const meaningOf = (control) => control?.dataset.cmd?.split(' ')[0] ?? JSON.stringify({ ...control?.dataset })

// The later clicks of a double or triple click may repeat the first, but must not do anything else: "crash" has become
// "start" by then. Only mouse events count the clicks, and the browser sends them for taps too.
function onMouseDown(event) {
  const meaning = meaningOf(press?.control)
  if (event.detail <= 1) firstMeaning = meaning
  isStray = meaning !== firstMeaning
  if (isStray) dropPress()
}

const isCut = (end) => press?.mayCut && !press.visit.isOver && isLongDrag(press.event, end)

function onPointerMove(event) {
  drawKnife(isCut(event) ? [press.event, event] : [])
}

function onPointerUp(event) {
  // Only the browser can tell a tap from a finger that stops a scrolling page, so a finger waits for the click.
  if (!press || event.pointerType === 'touch') return
  const isInWindow = document.elementFromPoint(event.x, event.y) !== null
  const slip = Math.hypot(event.x - press.event.x, event.y - press.event.y)
  if (isCut(event) && isInWindow) actions.cut(partitionCommand(press.event, event))
  else if (slip < slipPixels) completePress()
  dropPress()
}

function onClick(event) {
  // No press precedes a click by the keyboard, by code or by some screen readers. Firefox counts a screen reader's click
  // like that of a mouse, but names no pointer.
  const isWithoutPointer = event.detail === 0 || event.pointerType === ''
  if (event.target.closest('[data-menu]')) event.preventDefault() // Its action opens the menu.
  if (isWithoutPointer) activate(event.target.closest(controls))
  else if (isStray) event.preventDefault()
  else if (press) completePress()
  dropPress()
}

function completePress() {
  if (press.visit.isOver) return
  activate(press.control)
  // After a click, the space bar must pause the servers, and not press the clicked button again.
  if (play.mode !== 'manual' && press.control?.matches('[data-cmd], [data-go]')) $('toggle').focus({ preventScroll: true })
}

function dropPress() {
  press = null
  drawKnife([])
}

// navigationKeys maps a key to the data-go value of the button that it stands for.
const navigationKeys = { ArrowRight: 'on', ' ': 'on', ArrowLeft: 'back', Home: 'first' }

// visitOfKey is the visit in which the last key went down. A key that is held does not repeat on the next page.
let visitOfKey = currentVisit()

function onKeyDown(event) {
  if (!event.repeat) visitOfKey = currentVisit()
  if ($('stage').hidden || $('test').open || event.ctrlKey || event.metaKey || event.altKey) return
  const { key, target } = event
  const isPress = key === 'Enter' || key === ' '
  // A key that is held on a move would undo it, as a double click would.
  const repeatsMove = isPress && target.matches('[data-cmd]')
  if (event.repeat && (visitOfKey.isOver || repeatsMove)) {
    event.preventDefault() // Otherwise Enter would press the focused button.
    return
  }
  const isSpaceOnControl = key === ' ' && target.matches('button, summary, a')
  // With Shift, the navigation keys select text or scroll.
  const navigates = key in navigationKeys && !event.shiftKey && !isSpaceOnControl
  if (target.matches('[role=button]') && isPress) {
    // The links, messages and servers in the picture act as buttons, but they are SVG elements, so the browser
    // does not activate them on Enter or Space.
    event.preventDefault()
    activate(target)
  } else if (key === 'Escape') {
    dropPress()
    closeMenus()
    if (play.inspected) actions.inspect('')
  } else if (navigates && key === ' ' && play.mode !== 'manual') {
    event.preventDefault()
    actions.toggle()
  } else if (navigates && target !== $('speed')) {
    event.preventDefault()
    actions.go(navigationKeys[key])
  } else if (/^[1-9]$/.test(key)) {
    // A digit focuses the first button of the server with that number.
    document.querySelector(`#servers .band:nth-child(${key}) button`)?.focus()
  } else {
    // The letters a to f choose an answer to the current question.
    document.querySelector(`[data-answer="${'abcdef'.indexOf(key)}"]`)?.click()
  }
}

export function listenForGestures(handlers) {
  actions = handlers
  addEventListener('pointerdown', onPointerDown)
  addEventListener('mousedown', onMouseDown)
  addEventListener('pointermove', onPointerMove)
  addEventListener('pointerup', onPointerUp)
  addEventListener('click', onClick)
  addEventListener('keydown', onKeyDown)
  addEventListener('pointercancel', onPointerCancel)
  // In these cases, the page never sees the release.
  for (const type of ['contextmenu', 'blur']) addEventListener(type, dropPress)
}
