// Makes the browser prompt for a new token after the node has rejected the old token.
//
// Only the browser knows the token. While it prompts, it holds back the response, so the node looks frozen.
// If the request then times out, the browser closes the prompt. So api.js tells the node to cause no prompt,
// and this file sends the one request that does cause a prompt.

// A browser that already knows a valid token answers the node within this time, without a prompt.
const silentAnswerMillis = 1000

let pendingRequest // the result of the request in flight, if any
let mayPrompt = true

export class TokenError extends Error {
  message = 'The node rejects your token. Enter a new token, and then try again.'
}

// allowPrompt lets the next rejection cause a prompt, even if the user has cancelled an earlier prompt.
export function allowPrompt() {
  mayPrompt = true
}

// renewToken reports whether the browser has a valid token now. It does not wait for a user who is still typing.
export async function renewToken(url) {
  if (!mayPrompt) return false
  pendingRequest ??= sendChallengedRequest(url)
  const timeout = new Promise((resolve) => setTimeout(resolve, silentAnswerMillis, false))
  return Promise.race([pendingRequest, timeout])
}

// sendChallengedRequest has no timeout, because the user may need minutes to find the token.
async function sendChallengedRequest(url) {
  const options = { headers: { Accept: 'text/html' }, cache: 'no-store' }
  const response = await fetch(url, options).catch(() => undefined)
  const isAccepted = response?.ok === true
  mayPrompt = isAccepted // A cancelled prompt must not come back by itself.
  pendingRequest = undefined
  return isAccepted
}
