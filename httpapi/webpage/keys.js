// Browse, read, set and delete keys.
import { $, ask, el, number } from './dom.js'

const rows = 12 // on a page
let after = '' // the key before this page
let last = ''  // the last key of this page
let index      // of the key in the editor; 0 if it is new
let ttl        // of the key in the editor; undefined if it is permanent

// failure returns the error of a failed request. If the token's permissions denied it, it has their scope.
async function failure(answer) {
  const { code, detail, scope } = await answer.json().catch(() => ({}))
  if (code === 'condition_failed') return new Error(index ? 'The key was modified after you opened it. Your change was not applied.' : 'This key already exists. Your change was not applied.')
  return Object.assign(new Error(detail ?? `The node responded with status ${answer.status}.`), { scope })
}

// list returns a page of keys, and whether there are more. A page has at most 1 MiB, so if there
// are large values, it leaves them out.
async function list(prefix, values, stale) {
  const query = new URLSearchParams({ prefix, after, limit: rows, values, ...stale && { consistency: 'stale' } })
  const answer = await ask(`/v1/kv?${query}`, { signal: AbortSignal.timeout(5000) })
  if (!answer.ok) throw await failure(answer)
  const lines = (await answer.text()).trim().split('\n').map((line) => JSON.parse(line))
  const { more } = lines.pop()
  return more && values && lines.length < rows ? list(prefix, false, stale) : [lines, more]
}

let started = 0, finished = 0 // refreshes, whose responses may arrive out of order

// refresh reads linearizably. Without a quorum it shows this node's own state, and says so.
async function refresh() {
  const prefix = $('prefix').value
  const id = ++started
  let warning = ''
  try {
    const [keys, more] = await list(prefix, true).catch((error) => {
      if (error.scope) throw error
      warning = 'These keys may be stale: this node cannot confirm them with a quorum.'
      return list(prefix, true, true)
    })
    if (id < finished) return
    finished = id
    if (prefix === $('prefix').value) show(keys, more)
    $('list-error').textContent = warning
  } catch (error) {
    if (id <= finished) return
    if (error.scope) {
      finished = id
      show([], false)
      $('none').hidden = true
      if (showScope(error.scope)) return
    }
    $('list-error').textContent = error.message
  }
}

function filter(prefix) {
  $('prefix').value = prefix
  after = ''
  refresh()
}

// showScope offers the token's prefixes as filters. When the page opens, it selects the first and returns true.
function showScope(scope) {
  if ($('scope')?.dataset.scope === scope) return false
  const opening = !$('scope') && !$('prefix').value
  const buttons = scope.split(' ').map((permission) => {
    const button = el('button', { type: 'button' }, permission)
    button.addEventListener('click', () => filter(permission.replace(/^\w+:(\*$)?/, '')))
    return button
  })
  $('scope')?.remove()
  $('find').after(el('p', { id: 'scope', 'data-scope': scope }, 'Your token allows', buttons.flatMap((button) => [' ', button])))
  if (opening) buttons[0].click()
  return opening
}

// show changes the rows in place, so that a click or the focus does not get lost.
function show(keys, more) {
  last = keys.at(-1)?.key
  const shown = $('list').children
  while (shown.length > keys.length) shown[shown.length - 1].remove()
  while (shown.length < keys.length) $('list').append(el('li', {}, el('button', { type: 'button' }, el('span'), el('span'))))
  keys.forEach(({ key, value, base64, ttl }, k) => {
    const button = shown[k].firstElementChild
    const texts = [key, value?.slice(0, 200) ?? (base64 === undefined ? '…' : `${number(Math.floor(base64.length * 3 / 4))} bytes, binary`)]
    button.dataset.key = key
    button.firstElementChild.dataset.ttl = ttl ? `TTL ${ttl} s` : ''
    texts.forEach((text, n) => { if (button.children[n].textContent !== text) button.children[n].textContent = text })
  })
  $('none').hidden = keys.length > 0
  $('none').textContent = after || $('prefix').value ? 'No matching keys.' : 'There are no keys yet.'
  $('pages').hidden = !more && !after
  $('next').hidden = !more
  $('first').hidden = !after
}

// open shows a key in the editor; without one, an empty editor for a new key.
async function open(key) {
  $('edit-error').textContent = ''
  $('key').value = key ?? $('prefix').value
  $('key').readOnly = key !== undefined
  $('value').value = ''
  $('delete').hidden = key === undefined
  let refusal
  index = 0
  ttl = undefined
  if (key !== undefined) {
    const answer = await ask(`/get?${new URLSearchParams({ key })}`)
    index = Number(answer.headers.get('ETag')?.match(/\d+/) ?? 0) // a proxy that compresses adds W/
    ttl = Number(answer.headers.get('Dbdb-Ttl')) || undefined
    const { data, detail } = await answer.json()
    $('value').value = data ?? ''
    if (data === undefined) refusal = detail
    else if ($('value').value !== data) refusal = 'Read-only: the editor would change the line endings of this value.'
  }
  $('expires').textContent = ttl ? `This key expires unless it is set or renewed within its TTL of ${ttl} s.` : ''
  $('edit-error').textContent = refusal ?? ''
  $('value').readOnly = $('save').hidden = refusal !== undefined
  $('editor').showModal()
  if (key !== undefined) $('value').focus()
}

// change writes the key, unless it changed since it was opened.
async function change(operation) {
  $('edit-error').textContent = ''
  try {
    const answer = await ask('/apply', {
      method: 'POST', headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ ...operation, key: $('key').value, if: index }),
    })
    if (!answer.ok) throw await failure(answer)
    $('editor').close()
    refresh()
  } catch (error) {
    $('edit-error').textContent = error instanceof TypeError
      ? 'Outcome unknown: the node did not respond. Read the key before you retry.' : error.message
  }
}

$('list').addEventListener('click', (event) => {
  const key = event.target.closest('button')?.dataset.key
  if (key !== undefined) open(key)
})
$('new').addEventListener('click', () => open())
$('edit').addEventListener('submit', (event) => {
  event.preventDefault()
  change({ op: 'set', value: $('value').value, ttl })
})
$('delete').addEventListener('click', () => change({ op: 'del' }))
$('cancel').addEventListener('click', () => $('editor').close())
$('find').addEventListener('submit', (event) => event.preventDefault())
$('prefix').addEventListener('input', () => { after = ''; refresh() })
$('next').addEventListener('click', () => { after = last; refresh() })
$('first').addEventListener('click', () => { after = ''; refresh() })
document.addEventListener('keydown', (event) => {
  if (event.key === '/' && !event.target.closest('input, textarea')) {
    event.preventDefault()
    $('prefix').focus()
  }
})
setInterval(() => document.hidden || refresh(), 2000)
refresh()
