package api

import (
	"bytes"
	"encoding/json"
)

// MaxBodyBytes limits the body of a request. It fits the largest key and the largest value, even if JSON spells every
// byte as a six-byte escape.
const MaxBodyBytes = 8 << 20

// JSON encodes the body of a request or a response, as one line. It panics if v cannot be encoded.
func JSON(v any) []byte {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // keeps <, > and & readable in a terminal
	if err := encoder.Encode(v); err != nil {
		panic(err)
	}
	line := body.Bytes()
	// Python also splits lines at U+0085, the only line break that encoding/json does not escape.
	if bytes.ContainsRune(line, '\u0085') {
		return bytes.ReplaceAll(line, []byte("\u0085"), []byte(`\u0085`))
	}
	return line
}
