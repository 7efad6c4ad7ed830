// The list of keys, with its filter and its pages.
import { fetchKeys, fetchTree } from './api.js'
import { $, el, setText } from './dom.js'
import { editKey, editNewKey } from './editor.js'
import { keyLabel, valuePreview } from './format.js'
import { TokenError } from './token.js'

let after = ''   // the key before this page
let lastKey = '' // the last key of this page

// The permission read:app allows no scan of the prefix app, which would also match apple. Once the node has
// denied such a filter, treeFilter holds it, and the list shows the key app and the keys under app/.
let treeFilter

// Refreshes are numbered, because their responses may arrive out of order.
let lastStarted = 0
let lastShown = 0

async function refresh() {
  const prefix = $('prefix').value
  const id = ++lastStarted
  try {
    const page = await readPage(prefix)
    if (id < lastShown) return
    lastShown = id
    if (prefix === $('prefix').value) showPage(page)
    setText($('list-error'), page.warning ?? '')
  } catch (error) {
    if (id <= lastShown) return
    const isPermission = error.scope?.split(' ').map(prefixOf).includes(prefix)
    if (isPermission && treeFilter !== prefix) {
      treeFilter = prefix
      refresh()
    } else if (error.scope) {
      lastShown = id
      showDenied(error)
    } else {
      setText($('list-error'), error.message)
    }
  }
}

// readPage reads linearizably. Without a quorum, it returns this node's own state with a warning.
async function readPage(prefix) {
  try {
    return await fetchPage(prefix, { after })
  } catch (error) {
    if (error.scope || error instanceof TokenError) throw error
    const page = await fetchPage(prefix, { after, stale: true })
    return { ...page, warning: 'These keys may be stale: this node cannot confirm them with a quorum.' }
  }
}

function fetchPage(prefix, options) {
  return prefix === treeFilter ? fetchTree(prefix, options) : fetchKeys({ prefix }, options)
}

function goToFirstPage() {
  after = ''
  treeFilter = undefined // The token may have gained a permission.
  refresh()
}

function goToNextPage() {
  after = lastKey
  refresh()
}

// prefixOf returns the prefix of a permission such as read:user/ or write:*.
function prefixOf(permission) {
  return permission.replace(/^\w+:(\*$)?/, '')
}

// filterByPermission lists the keys that a permission covers.
function filterByPermission(permission) {
  $('prefix').value = prefixOf(permission)
  goToFirstPage()
}

// showDenied offers the token's permissions as filters. If the web UI has just opened, the user has
// asked for nothing yet, so showDenied selects the first permission instead of showing the error.
function showDenied({ scope, message }) {
  const hasJustOpened = !$('scope') && !$('prefix').value
  showPage({ keys: [], more: false })
  $('none').hidden = true
  showScope(scope)
  if (hasJustOpened) {
    $('scope').querySelector('button').click()
  } else {
    setText($('list-error'), message)
  }
}

function showScope(scope) {
  if ($('scope')?.dataset.scope === scope) return
  const line = el('p', { id: 'scope', 'data-scope': scope }, 'Your token allows')
  for (const permission of scope.split(' ')) {
    const button = el('button', { type: 'button' }, permission)
    button.addEventListener('click', () => filterByPermission(permission))
    line.append(' ', button)
  }
  $('scope')?.remove()
  $('find').after(line)
}

// showPage changes the rows in place, so that a click or the focus does not get lost.
function showPage({ keys, more }) {
  lastKey = keys.at(-1)?.key
  const list = $('list')
  const focused = document.activeElement
  while (list.children.length > keys.length) list.lastElementChild.remove()
  while (list.children.length < keys.length) list.append(emptyRow())
  keys.forEach((entry, i) => fillRow(list.children[i], entry))

  const isFiltered = after || $('prefix').value
  $('none').hidden = keys.length > 0
  $('none').textContent = isFiltered ? 'No matching keys.' : 'There are no keys yet.'
  $('pages').hidden = !more && !after
  $('next').hidden = !more
  $('first').hidden = !after

  // The focus would be lost with a deleted key's row, or with the button that has led to the last page.
  const isFocusLost = !focused.isConnected || focused.closest('[hidden]')
  if (isFocusLost) {
    const successor = list.querySelector('li:last-child button') ?? $('new')
    successor.focus({ preventScroll: true })
  }
}

function emptyRow() {
  const button = el('button', { type: 'button' }, el('span'), el('span'))
  button.addEventListener('click', () => editKey(button.dataset.key))
  return el('li', {}, button)
}

function fillRow(row, entry) {
  const button = row.firstElementChild
  const [keyCell, valueCell] = button.children
  button.dataset.key = entry.key
  keyCell.dataset.ttl = entry.ttl ? `TTL ${entry.ttl} s` : ''
  setText(keyCell, keyLabel(entry.key))
  setText(valueCell, valuePreview(entry))
}

$('new').addEventListener('click', () => editNewKey($('prefix').value))
$('editor').addEventListener('applied', refresh)
$('find').addEventListener('submit', (event) => event.preventDefault())
$('prefix').addEventListener('input', goToFirstPage)
$('first').addEventListener('click', goToFirstPage)
$('next').addEventListener('click', goToNextPage)
document.addEventListener('keydown', (event) => {
  if (event.key === '/' && !event.target.closest('input, textarea')) {
    event.preventDefault()
    $('prefix').focus()
  }
})
setInterval(() => {
  if (!document.hidden) refresh()
}, 2000)
refresh()
