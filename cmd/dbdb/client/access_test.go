package client

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTokensAreReadAgain(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	write := func(text string) { require.NoError(t, os.WriteFile(tokens, []byte(text), 0o600)) }
	write("a")
	var to Access
	require.NoError(t, to.ReadTokens(tokens))
	node := stub(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("Authorization")) })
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
		a, err := Ask(to.In(t.Context()), node, "/")
		require.NoError(t, err)
		assert.Equal(t, "Bearer "+step.sent, string(a.Body))
	}
}

func TestTokenFileHasOneTokenALine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	read := func(text string) ([]string, error) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		var to Access
		err := to.ReadTokens(path)
		if err != nil {
			return nil, err
		}
		return *to.Tokens.good.Load(), nil
	}
	for text, want := range map[string][]string{
		"# tokens of the shop\nsecret # admin\n\n  app#1\r\n": {"secret", "app#1"},
		"\ufeffsecret\n": {"secret"}, // Notepad
	} {
		got, err := read(text)
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
	for text, want := range map[string]string{
		"secret\nof the shop\n": "line 2 has 3 words: write one token per line, and comments after a #",
		"# secret\n":            "the file has no token",
		"\xff\xfes\x00e\x00":    "the file is UTF-16 (PowerShell's default): save it as UTF-8",
		`{\rtf1 secret}`:        "the file is rich text (RTF): save it as plain text",
	} {
		_, err := read(text)
		assert.EqualError(t, err, want)
	}
}
