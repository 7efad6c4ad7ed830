package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit/browser"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// listKeys opens the web UI, and waits for its list of keys.
func listKeys(t *testing.T, url string) *browser.Page {
	p := browser.Open(t, url)
	p.Await(`document.querySelector('#node-node1')`) // Its row moves the list down, which would make a click miss.
	p.Await(`document.querySelector('#list button')`)
	return p
}

// editLastKey opens the web UI, and then the editor of the last key in its list.
func editLastKey(t *testing.T, url string) *browser.Page {
	p := listKeys(t, url)
	p.Click("#list li:last-child button")
	p.Await(`document.querySelector('#editor').open`)
	return p
}

// One transaction gives both keys the same index, so the editor's precondition cannot tell them apart.
func TestWebUIDeletesTheKeyThatWasOpened(t *testing.T) {
	c := dbdbtest.New(t, 1)
	_, err := c.Client().Txn(t.Context(), client.Set("job", "keep"), client.Set("job\n", "a script's mistake"))
	require.NoError(t, err)
	p := editLastKey(t, c.Leader().URL)
	assert.Equal(t, `"job\n"`, p.Text("#list li:last-child span"))
	p.Picture("line-break.png")

	p.Click("#delete")
	p.Await(`document.querySelectorAll('#list li').length === 1`)
	assert.Equal(t, "job", p.Text("#list :focus span"), "the focus moves to the remaining key")
	_, err = c.Client().Get(t.Context(), "job")
	assert.NoError(t, err)
}

func TestWebUITakesNoSignInPageForSuccess(t *testing.T) {
	n := nodeWithKey(t, "a")
	var isSignedOut atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/sign-in":
			fmt.Fprint(w, "<h1>Sign in</h1>")
		case isSignedOut.Load():
			http.Redirect(w, r, "/sign-in", http.StatusFound)
		default:
			proxyTo(n)(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	p := editLastKey(t, proxy.URL)
	isSignedOut.Store(true)

	p.Click("#save")
	p.Await(`document.querySelector('#edit-error').textContent.startsWith('Outcome unknown')`)
	p.Await(`document.querySelector('#list-error').textContent.includes('sign in')`)
	p.Picture("signed-out.png")
}

func TestWebUITakesNoGatewayErrorForAFailedWrite(t *testing.T) {
	n := nodeWithKey(t, "a")
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			proxyTo(n)(w, r)
			return
		}
		proxyTo(n)(httptest.NewRecorder(), r) // The write takes effect, but its response is lost.
		http.Error(w, "Bad Gateway", http.StatusBadGateway)
	}))
	t.Cleanup(gateway.Close)
	p := editLastKey(t, gateway.URL)

	p.Click("#delete")
	p.Await(`document.querySelector('#edit-error').textContent.includes('502')`)

	assert.Contains(t, p.Text("#edit-error"), "Outcome unknown")
	p.Picture("bad-gateway.png")
	p.Problems() // The console reports the status 502.
}

// holdRequests keeps the page's requests whose URL contains a text from leaving. The array held lists them.
func holdRequests(p *browser.Page, text string) {
	const hold = `const realFetch = fetch
		window.held = []
		window.fetch = (url, options) => url.includes(%q)
			? new Promise((resolve) => held.push({ url, options, resolve, realFetch }))
			: realFetch(url, options)`
	p.Run(fmt.Sprintf(hold, text))
}

// releaseRequest sends the first held request, and returns when the page has handled the response.
func releaseRequest(p *browser.Page) {
	const release = `(async ({ url, options, resolve, realFetch }) => {
		const response = await realFetch(url, options)
		const body = await response.json().catch(() => null)
		resolve(Object.assign(response, { json: async () => body }))
		return new Promise((done) => setTimeout(done, 0))
	})(held[0])`
	p.Run(release)
}

func heldRequests(p *browser.Page) int {
	return p.Value[int](`held.length`)
}

func typedValue(p *browser.Page) string {
	return p.Value[string](`document.querySelector('#editor[open] #value')?.value ?? 'the dialog is closed'`)
}

func TestWebUISavesNoReadOnlyValueAtEnter(t *testing.T) {
	for name, value := range map[string]string{"binary": "\xff\xd8\x00", "CRLF": "a\r\nb"} {
		t.Run(name, func(t *testing.T) {
			c := dbdbtest.New(t, 1)
			_, err := c.Client().Txn(t.Context(), client.Set("a", value))
			require.NoError(t, err)
			p := editLastKey(t, c.Leader().URL)
			holdRequests(p, "/apply")

			p.Click("#key")
			p.Press("Enter")
			assert.Zero(t, heldRequests(p), "writes")
			p.Picture("read-only.png")
			p.Problems() // The console reports the status 406, with which the node refuses to send binary data as text.
		})
	}
}

func TestWebUIWritesNothingAtADoubleClickOnAKey(t *testing.T) {
	p := editLastKey(t, nodeWithKey(t, "a").URL)
	holdRequests(p, "/apply")

	p.EndDoubleClick("#delete")
	p.EndDoubleClick("#save")
	assert.Zero(t, heldRequests(p), "writes")
}

func TestWebUIOpensNoKeyAtADoubleClickInTheDialog(t *testing.T) {
	p := listKeys(t, nodeWithKey(t, "a").URL)
	holdRequests(p, "/get")

	p.EndDoubleClick("#list button")
	assert.Zero(t, heldRequests(p), "reads")
}

func TestWebUIKeepsTypedTextFromALateRead(t *testing.T) {
	p := listKeys(t, nodeWithKey(t, "a").URL)
	holdRequests(p, "/get")
	p.Click("#list button")
	p.Click("#new")
	p.Click("#value")
	p.Type("my text")

	releaseRequest(p)
	assert.Equal(t, "my text", typedValue(p))
}

func TestWebUIKeepsTypedTextFromALateWrite(t *testing.T) {
	p := editLastKey(t, nodeWithKey(t, "a").URL)
	holdRequests(p, "/apply")
	p.Click("#save")
	p.Press("Escape")
	p.Click("#new")
	p.Click("#value")
	p.Type("my text")

	releaseRequest(p)
	assert.Equal(t, "my text", typedValue(p))
}

func TestWebUITakesNoChangeWhileItSaves(t *testing.T) {
	p := editLastKey(t, nodeWithKey(t, "a").URL)
	holdRequests(p, "/apply")
	p.Click("#save")

	p.Click("#value")
	p.Type("The response would discard this text.")
	p.Click("#save")
	p.Click("#delete")
	assert.Equal(t, "1", typedValue(p))
	assert.Equal(t, 1, heldRequests(p), "writes")
	p.Picture("saving.png")
}

func TestWebUIKeepsTheFocusAfterARejectedSave(t *testing.T) {
	p := listKeys(t, nodeWithKey(t, "a").URL)
	holdRequests(p, "/apply")
	p.Click("#new")
	p.Type("a")
	p.Click("#save")
	p.Await(`document.activeElement === document.body`) // The button is disabled while the write is in flight.

	releaseRequest(p)
	p.Await(`document.querySelector('#edit-error').textContent.includes('already exists')`)
	focused := p.Value[string](`document.activeElement.id`)
	assert.Equal(t, "save", focused)
	p.Problems() // The console reports the status of the rejection.
}

// WebKit always begins with the caret before a field's text. Chromium does so only if the caret was left there.
func TestWebUIPutsTheCaretAfterTheText(t *testing.T) {
	p := editLastKey(t, nodeWithKey(t, "user/a").URL)
	p.Press("Home", "Escape")
	p.Click("#list button")
	p.Await(`document.querySelector('#editor').open`)
	p.Type("2")
	assert.Equal(t, "12", typedValue(p))
	p.Press("Escape")

	p.Click("#prefix")
	p.Type("user/")
	p.Click("#new")
	p.Press("Home", "Escape")
	p.Click("#new")
	p.Type("ann")
	key := p.Value[string](`document.querySelector('#key').value`)
	assert.Equal(t, "user/ann", key)
}

// A screen reader announces an alert whenever it is written, even with the same text.
func TestWebUIWritesAnAlertOnce(t *testing.T) {
	p := listKeys(t, nodeWithKey(t, "a").URL)
	p.Run(`window.fetch = () => Promise.reject(new TypeError('Failed to fetch'))`)
	p.Click("#prefix")
	p.Type("a") // Each change of the filter refreshes the list.
	p.Await(`document.querySelector('#list-error').textContent`)
	const countRewrites = `window.rewrites = 0
		new MutationObserver(() => rewrites++).observe(document.querySelector('#list-error'), { childList: true })`
	p.Run(countRewrites)

	p.Type("b")
	rewrites := p.Value[int](`rewrites`)
	assert.Zero(t, rewrites)
}

func TestWebUIOfADeadNodeIsDimmedAndOffersNoWrite(t *testing.T) {
	p := listKeys(t, nodeWithKey(t, "a").URL)
	p.Run(`window.fetch = () => Promise.reject(new TypeError('Failed to fetch'))`)
	p.Await(`getComputedStyle(document.querySelector('#nodes')).opacity < 1`)
	p.Picture("dead.png")

	p.Click("#list button")
	p.Await(`document.querySelector('#editor').open`)
	assert.Equal(t, "The node did not respond.", p.Text("#edit-error"))
	buttons := p.Value[[]string](`[...document.querySelectorAll('#editor button:enabled:not([hidden])')].map((b) => b.id)`)
	assert.Equal(t, []string{"cancel"}, buttons)
	p.Picture("dead-editor.png")
}
