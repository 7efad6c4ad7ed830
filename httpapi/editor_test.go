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

// editLastKey opens the web UI, and then the editor of the last key in its list.
func editLastKey(t *testing.T, url string) *browser.Page {
	p := browser.Open(t, url)
	p.Await(`document.querySelector('#node-node1')`) // Its row moves the list down, which would make a click miss.
	p.Await(`document.querySelector('#list button')`)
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
