package httpapi

import (
	"bytes"
	"encoding/json"
	"testing"
	"unicode/utf8"

	"dbdb/kvstore/cluster"

	"github.com/stretchr/testify/require"
)

func FuzzStringIsEncodedLikeEncodingJSON(f *testing.F) {
	for _, s := range []string{
		"", "23", "a\"b\\c", "\x00\x01\x1f\x7f", "\b\f\n\r\t", "<>&'", "☃", "\U0001F600", "\u2028\u2029", "\u2027\u202a",
		"\xff", "a\xffb\xfe", "\xed\xa0\x80", "\xe2\x80", "\ufffd", "\ufffe",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var want bytes.Buffer
		enc := json.NewEncoder(&want)
		enc.SetEscapeHTML(false)
		require.NoError(t, enc.Encode(s))
		require.Equal(t, want.String(), string(appendJSONString(nil, s))+"\n")
	})
}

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
		got, err := decodeFields(body, names...)
		var want map[string]any
		if err != nil {
			require.Equal(t, 400, err.(*cluster.Problem).Status)
			return
		}
		require.NoError(t, json.Unmarshal(body, &want), "accepted invalid JSON")
		known := 0
		for i, name := range names {
			value, ok := want[name]
			require.Equal(t, value != nil, got[i].present)
			require.Equal(t, ok && value == nil, got[i].null)
			if ok {
				known++
			}
			if value != nil {
				require.Equal(t, value, string(got[i].value))
			}
		}
		require.Len(t, want, known, "accepted an unknown field")
	})
}

func FuzzEveryObjectOfStringsIsValid(f *testing.F) {
	f.Add("set", "x", "23")
	f.Add("", "\u2028☃", "\x00\"\\")
	f.Fuzz(func(t *testing.T, op, key, value string) {
		if !utf8.ValidString(op + "|" + key + "|" + value) {
			return // encoding/json writes something else
		}
		body, err := json.Marshal(map[string]string{"op": op, "key": key, "value": value})
		require.NoError(t, err)
		got, err := decodeFields(body, "op", "key", "value")
		require.NoError(t, err)
		for i, s := range []string{op, key, value} {
			require.True(t, got[i].present)
			require.Equal(t, s, string(got[i].value))
		}
	})
}
