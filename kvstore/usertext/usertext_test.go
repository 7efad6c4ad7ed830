package usertext

import (
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEscapeReplacesOnlyControlCharacters(t *testing.T) {
	for text, want := range map[string]string{
		"Zoë's \"key\" \\ 鍵 \ufffd": "Zoë's \"key\" \\ 鍵 \ufffd",
		"\x1b[2J\nforged\r":         `\x1b[2J\nforged\r`,
		"\x7f\u009b\u202e":          `\u007f\u009b\u202e`,
		"\x9b":                      `\x9b`,
	} {
		assert.Equal(t, want, Escape(text))
	}
}

func TestEscapedJSONKeepsItsMeaning(t *testing.T) {
	const value = "\x1b\x7f\u009b\u202e"
	line, err := json.Marshal(value)
	require.NoError(t, err)

	var decoded string
	require.NoError(t, json.Unmarshal([]byte(Escape(string(line))), &decoded))

	assert.Equal(t, value, decoded)
}

func TestShellReadsAQuotedArgumentBack(t *testing.T) {
	for _, text := range []string{"", "data/n1", "my data", "$(echo ran)", "it's `echo ran`", "~", "*", "a\nb'\\n$(echo ran)\x1b1\xff"} {
		quoted := ShellQuote(text)

		output, err := exec.Command("bash", "-c", "printf '<%s>' "+quoted).Output()

		require.NoError(t, err)
		assert.Equal(t, "<"+text+">", string(output))
		assert.Equal(t, quoted, Escape(quoted), "a message must not change the argument")
	}
}

func TestRedactAddressKeepsOnlyTheHost(t *testing.T) {
	for address, want := range map[string]string{
		"http://node1:8221":                 "http://node1:8221",
		"http://ada:hunter@node1:8221":      "…@node1:8221",
		"node1:8221/?token=hunter":          "node1:8221/?…",
		"node1:8221#hunter":                 "node1:8221#…",
		"ada:hunter@node1:8221?key=hunter":  "…@node1:8221?…",
		"ada:hunter?hunter@node1:8221":      "…",
		"node1:8221?password=hunter@hunter": "…",
	} {
		assert.Equal(t, want, RedactAddress(address))
	}
}
