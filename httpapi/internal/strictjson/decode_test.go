package strictjson

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"dbdb/kvstore/api"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// FuzzFieldsAreDecodedLikeEncodingJSON decodes any request body, and checks that it is rejected with a 400, or read as
// encoding/json reads it.
func FuzzFieldsAreDecodedLikeEncodingJSON(f *testing.F) {
	for _, s := range []string{
		`{}`, `{"op":"set","key":"x","value":"23"}`, ` { "key" : "\u00e9\ud83d\ude00\n" } `, `{"key":"\ud800"}`, `{"key":1}`,
		`{"key":"x","key":"y"}`, `{"KEY":"x"}`, `{"key":"x"} x`, `null`, `[]`, "{\"key\":\"\xff\"}", `{"value":"\/\b\f\r\t\"\\"}`,
		`{"\u006bey":"x"}`, `{"key":"\uD83D\u0041"}`, `{"key":"\ufffd"}`, `{"key":null,"op":"null"}`, `{"key":nullx}`,
	} {
		f.Add([]byte(s))
	}
	names := []string{"op", "key", "value"}
	f.Fuzz(func(t *testing.T, body []byte) {
		got, err := Fields(body, names...)
		var want map[string]any
		if err != nil {
			require.Equal(t, 400, err.(*api.Problem).Status)
			return
		}
		require.NoError(t, json.Unmarshal(body, &want), "accepted invalid JSON")
		known := 0
		for i, name := range names {
			value, ok := want[name]
			require.Equal(t, value != nil, got[i].Present)
			require.Equal(t, ok && value == nil, got[i].null)
			if ok {
				known++
			}
			if value != nil {
				require.Equal(t, value, string(got[i].Value))
			}
		}
		require.Len(t, want, known, "accepted an unknown field")
	})
}

// FuzzEveryObjectOfStringsIsValid puts any three strings into a JSON request, and checks that the decoder returns them
// unchanged.
func FuzzEveryObjectOfStringsIsValid(f *testing.F) {
	f.Add("set", "x", "23")
	f.Add(`\`, `\\"`, `"`)
	f.Add("", "\u2028☃", "\x00\"\\")
	f.Fuzz(func(t *testing.T, op, key, value string) {
		if !utf8.ValidString(op + "|" + key + "|" + value) {
			return // encoding/json writes something else
		}
		body, err := json.Marshal(map[string]string{"op": op, "key": key, "value": value})
		require.NoError(t, err)
		got, err := Fields(body, "op", "key", "value")
		require.NoError(t, err)
		for i, s := range []string{op, key, value} {
			require.True(t, got[i].Present)
			require.Equal(t, s, string(got[i].Value))
		}
	})
}

func TestCountOperationsIgnoresBracesInStrings(t *testing.T) {
	assert.Equal(t, 1, CountOperations([]byte(`{"op":"del","key":"x"}`)))
	assert.Equal(t, 2, CountOperations([]byte(` [{"op":"set","key":"{\\","value":"{\"{"},{"op":"del","key":"{"}]`)))
	assert.Equal(t, MaxOperations, CountOperations([]byte("["+strings.Repeat("{", 2*MaxOperations))))
}
