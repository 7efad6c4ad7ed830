package tokens

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func openText(t *testing.T, text string) (*File, error) {
	path := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return Open(path)
}

func TestOpenSkipsCommentsAndByteOrderMark(t *testing.T) {
	f, err := openText(t, "\ufeff# tokens of the shop\nsecret # admin\n\n  app#1\r\n")
	require.NoError(t, err)
	assert.Equal(t, []string{"secret", "app#1"}, *f.valid.Load())
}

func TestOpenRejectsMalformedFiles(t *testing.T) {
	for text, want := range map[string]string{
		"secret\nof the shop\n": "line 2 has 3 words: write one token per line, and comments after a #",
		"# secret\n":            "the file has no token",
		"\xff\xfes\x00e\x00":    "the file is UTF-16 (PowerShell's default): save it as UTF-8",
		`{\rtf1 secret}`:        "the file is rich text (RTF): save it as plain text",
	} {
		_, err := openText(t, text)
		assert.EqualError(t, err, want)
	}
}
