package client

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"
	"testing/synctest"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTokensAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens := filepath.Join(t.TempDir(), "tokens")
		write := func(text string) { testkit.WriteFile(t, tokens, text) }
		write("a")
		var to Access
		require.NoError(t, to.ReadTokens(tokens))
		// The fake echoes the token that it receives, which a real node never reveals.
		node := fake(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("Authorization")) })
		for _, step := range []struct {
			text string
			a, b bool
			sent string
		}{{"a", true, false, "a"}, {"b\r\na\n", true, true, "b"}, {"b", false, true, "b"}, {"", false, true, "b"}} {
			write(step.text)
			assert.Equal(t, step.text == "", to.Tokens.Read() != nil)
			assert.Equal(t, step.a, to.Tokens.Accepts("a"))
			assert.Equal(t, step.b, to.Tokens.Accepts("b"))
			assert.False(t, to.Tokens.Accepts(""))
			assert.Equal(t, "Bearer "+step.sent, node.ask(to, "/"))
		}
	})
}
