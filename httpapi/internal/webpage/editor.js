// The dialog that creates, changes or deletes one key. It fires the event 'applied' after a write.
import { apply, fetchKey } from './api.js'
import { $ } from './dom.js'
import { keyLabel } from './format.js'
import { TokenError } from './token.js'

// opened holds the key that the user has asked for last, with its index and TTL at that time. A key that does not exist,
// or could not be read, has the index 0. A late response must leave the dialog alone once opened is another object.
// An existing key is never read back from the input element, which drops line breaks.
let opened

export function editNewKey(prefix) {
  opened = { index: 0 }
  showEditor({ key: prefix })
  focusAtEnd($('key'))
}

export async function editKey(key) {
  const asked = { key }
  opened = asked
  const { index, ttl, value, problem } = await fetchKey(key).catch(unreadableKey)
  if (opened !== asked) return
  opened = { key, index, ttl }
  showEditor({ key: keyLabel(key), value, ttl, problem })
  focusAtEnd($('value'))
}

// focusAtEnd puts the caret after a field's text. WebKit would put the caret before the text.
function focusAtEnd(field) {
  field.focus()
  field.setSelectionRange(field.value.length, field.value.length)
}

function unreadableKey(error) {
  const problem = error instanceof TokenError ? error.message : 'The node did not respond.'
  return { index: 0, problem }
}

// showEditor opens the dialog. If there is a problem, the value is read-only.
function showEditor({ key, value = '', ttl, problem }) {
  $('key').value = key
  $('delete').hidden = opened.index === 0
  $('expires').textContent = ttl ? `This key expires unless it is set or renewed within its TTL of ${ttl} s.` : ''

  $('value').value = value
  if ($('value').value !== value) problem = 'Read-only: the editor would change the line endings of this value.'
  opened.isReadOnly = problem !== undefined
  $('edit-error').textContent = problem ?? ''
  enableControls({ isWriting: false })
  $('editor').showModal()
}

// enableControls allows no change while a write is in flight, because its success closes the dialog.
function enableControls({ isWriting }) {
  const isLocked = opened.isReadOnly || isWriting
  $('key').readOnly = opened.key !== undefined || isWriting
  $('value').readOnly = isLocked
  $('save').disabled = isLocked // Enter in the key's field would press a button that is only hidden.
  $('delete').disabled = isWriting
}

// write applies an operation to the key, unless the key changed after the dialog opened.
async function write(operation) {
  const written = opened
  const focused = document.activeElement
  $('edit-error').textContent = 'Waiting for the node. Closing this dialog does not undo the change.'
  enableControls({ isWriting: true })
  try {
    await apply({ ...operation, key: opened.key ?? $('key').value, if: opened.index })
    if (opened === written) $('editor').close()
    $('editor').dispatchEvent(new Event('applied'))
  } catch (error) {
    if (opened !== written) return
    $('edit-error').textContent = describeWriteError(error)
    enableControls({ isWriting: false })
    // A button loses the focus when it is disabled.
    if (document.activeElement === document.body) focused.focus()
  }
}

function describeWriteError(error) {
  if (error instanceof TypeError) return 'Outcome unknown: the node did not respond. Read the key before you retry.'
  if (error.code !== 'condition_failed') return error.message
  const cause = opened.index ? 'The key was modified after you opened it.' : 'This key already exists.'
  return `${cause} Your change was not applied.`
}

// The first half of a double click may open or close the dialog. The second half must not press whatever appears there.
document.addEventListener('click', (event) => {
  if (event.detail < 2 || !event.target.closest('#editor, #list')) return
  event.preventDefault()
  event.stopPropagation()
}, { capture: true })
$('edit').addEventListener('submit', (event) => {
  event.preventDefault()
  write({ op: 'set', value: $('value').value, ttl: opened.ttl })
})
$('delete').addEventListener('click', () => write({ op: 'del' }))
$('cancel').addEventListener('click', () => $('editor').close())
