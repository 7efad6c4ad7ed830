// The requests that the web UI sends, all to the node that served it.
import { TokenError, allowPrompt, renewToken } from './token.js'

const keysPerPage = 12

// A proxy whose session has expired may send its sign-in page with status 200.
const proxyResponded = 'A proxy responded in place of the node. Reload the page to sign in.'

// basePath is /, or the path under which a proxy serves the node, such as /dbdb/.
export const basePath = new URL('..', import.meta.url).pathname

// baseURL is absolute, because fetch rejects a relative URL if the page's address has a token,
// as in x:token@localhost.
const baseURL = location.origin + basePath

// send throws a TokenError if the node rejects the browser's token. A rejected request has no effect, so
// send may repeat even a write.
async function send(path, options = {}) {
  const headers = { ...options.headers, 'Dbdb-Prompt': 'none' }
  const response = await fetch(baseURL + path, { ...options, headers })
  if (!await rejectsToken(response)) return response

  const isRenewed = await renewToken(baseURL)
  if (!isRenewed) throw new TokenError()
  // This request allows a challenge, because a browser may send a token only when it is challenged.
  return fetch(baseURL + path, options)
}

// rejectsToken checks the error's code, because a proxy may send the status 401 for its own reasons.
async function rejectsToken(response) {
  if (response.status !== 401) return false
  const { code } = await errorFrom(response.clone())
  return code === 'unauthorized'
}

// askForToken opens the browser's prompt at the user's request.
export function askForToken() {
  allowPrompt()
  renewToken(baseURL)
}

// errorFrom converts a failed response. If the token lacks a permission, the error has the token's scope.
async function errorFrom(response) {
  const { code, detail, scope } = await response.json().catch(() => ({}))
  const error = new Error(detail ?? `The node responded with status ${response.status}.`)
  return Object.assign(error, { code, scope })
}

export async function fetchReport() {
  const response = await send('v1/cluster', { signal: AbortSignal.timeout(3000) })
  if (!response.ok) throw await errorFrom(response)
  return response.json()
}

// fetchKeys returns a page of keys, and whether more follow. range is either { prefix } or { key }.
// A response holds about 1 MiB, so fetchKeys omits the values if they would shorten the page.
export async function fetchKeys(range, { after, stale = false, values = true }) {
  const query = new URLSearchParams({ ...range, after, limit: keysPerPage, values })
  if (stale) query.set('consistency', 'stale')
  const response = await send(`v1/kv?${query}`, { signal: AbortSignal.timeout(5000) })
  if (!response.ok) throw await errorFrom(response)
  if (!response.headers.get('Content-Type')?.startsWith('application/x-ndjson')) throw new Error(proxyResponded)

  const body = await response.text()
  const lines = body.trim().split('\n').map((line) => JSON.parse(line))
  const keys = lines.slice(0, -1)
  const { more } = lines.at(-1)
  const isShortened = more && keys.length < keysPerPage
  if (isShortened && values) return fetchKeys(range, { after, stale, values: false })
  return { keys, more }
}

// fetchTree is like fetchKeys, for one key and the keys under its slash.
export async function fetchTree(key, options) {
  const root = await fetchKeys({ key }, options)
  const children = await fetchKeys({ prefix: `${key}/` }, options)
  const keys = [...root.keys, ...children.keys]
  return { keys: keys.slice(0, keysPerPage), more: children.more || keys.length > keysPerPage }
}

// fetchKey returns a key's index and TTL, and either its value or the problem with reading it as text.
export async function fetchKey(key) {
  const response = await send(`get?${new URLSearchParams({ key })}`)
  const digits = response.headers.get('ETag')?.match(/\d+/) // A proxy that compresses adds W/.
  const ttl = Number(response.headers.get('Dbdb-Ttl')) || undefined
  const { data, detail } = await response.json()
  return { index: Number(digits ?? 0), ttl, value: data, problem: detail }
}

// apply sends a write. Like fetch, it throws a TypeError if no response arrives.
export async function apply(operation) {
  allowPrompt() // The editor covers the button that asks for a token, and closing the editor would lose its text.
  const response = await send('apply', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(operation),
  })
  // A proxy may fail after it has forwarded the write.
  const isProxyError = response.status >= 500 && response.headers.get('Content-Type') !== 'application/problem+json'
  if (isProxyError) throw new Error(`Outcome unknown: a proxy responded with status ${response.status}. Read the key before you retry.`)
  if (!response.ok) throw await errorFrom(response)
  if (!response.headers.has('Dbdb-Index')) throw new Error(`Outcome unknown. ${proxyResponded}`)
}
