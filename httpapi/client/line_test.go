package client

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// FuzzParseLineAgreesWithJSON gives the client any line of a stream, and checks that its fast parser agrees with
// encoding/json.
func FuzzParseLineAgreesWithJSON(f *testing.F) {
	for _, text := range []string{
		`{"key":"a","value":"b","index":7}`,
		`{"key":"a","value":"","index":07}`,
		`{"key":"a\"","value":"é","index":7}`,
		`{"key":"a","value":"b","index":7,"ttl":5}`,
		`{"key":"a","value":"b","index":}`,
		`{"key":"a","index":7}`,
		`{"key":"a","base64":"/w==","index":7}`,
		`{"key":"a","base64":"/w","index":7}`,
		`{"key":"a","base64":"","index":7}`,
		"{\"key\":\"a\",\"base64\":\"/w\r==\",\"index\":7}",
		`{"key":"a","value":"b","more":true,"index":7}`,
		`{"key":"a","value":"\ud800","index":7}`,
		"{\"key\":\"a\",\"value\":\"\xff\",\"index\":7}",
		`{"key":"a","value":"b","index":+7}`,
		`{"index":7,"since":"a-7"}`,
		`,"index":7}`,
	} {
		f.Add([]byte(text + "\n"))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var want line
		isValid := json.Unmarshal(text, &want) == nil

		got, ok := parseLine(text)

		require.Equal(t, isValid, ok)
		if isValid {
			assert.Equal(t, want, got)
		}
	})
}
