// The dialog that creates, changes or deletes one key. It fires the event 'applied' after a write.
import { apply, fetchKey } from './api.js'
import { $ } from './dom.js'
import { keyLabel } from './format.js'

// opened holds the key, its index and its TTL when the dialog opened. A new key has only the index 0.
// An existing key is never read back from the input element, which drops line breaks.
let opened

export function editNewKey(prefix) {
  opened = { index: 0 }
  showEditor({ key: prefix, isNew: true })
}

export async function editKey(key) {
  const { index, ttl, value, problem } = await fetchKey(key)
  opened = { key, index, ttl }
  showEditor({ key: keyLabel(key), isNew: false, value, ttl, problem })
  $('value').focus()
}

// showEditor opens the dialog. If there is a problem, the value is read-only.
function showEditor({ key, isNew, value = '', ttl, problem }) {
  $('key').value = key
  $('key').readOnly = !isNew
  $('delete').hidden = isNew
  $('expires').textContent = ttl ? `This key expires unless it is set or renewed within its TTL of ${ttl} s.` : ''

  $('value').value = value
  if ($('value').value !== value) problem = 'Read-only: the editor would change the line endings of this value.'
  const isReadOnly = problem !== undefined
  $('value').readOnly = isReadOnly
  $('save').hidden = isReadOnly
  $('edit-error').textContent = problem ?? ''
  $('editor').showModal()
}

// write applies an operation to the key, unless the key changed after the dialog opened.
async function write(operation) {
  $('edit-error').textContent = ''
  try {
    await apply({ ...operation, key: opened.key ?? $('key').value, if: opened.index })
    $('editor').close()
    $('editor').dispatchEvent(new Event('applied'))
  } catch (error) {
    $('edit-error').textContent = describeWriteError(error)
  }
}

function describeWriteError(error) {
  if (error instanceof TypeError) return 'Outcome unknown: the node did not respond. Read the key before you retry.'
  if (error.code !== 'condition_failed') return error.message
  const cause = opened.index ? 'The key was modified after you opened it.' : 'This key already exists.'
  return `${cause} Your change was not applied.`
}

$('edit').addEventListener('submit', (event) => {
  event.preventDefault()
  write({ op: 'set', value: $('value').value, ttl: opened.ttl })
})
$('delete').addEventListener('click', () => write({ op: 'del' }))
$('cancel').addEventListener('click', () => $('editor').close())
