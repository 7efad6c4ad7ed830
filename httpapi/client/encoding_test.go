package client_test

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file checks, for random keys and values, that a node and the client agree with encoding/json, and that
// records carry the same entries as JSON.

// randomText joins up to maxParts parts that JSON escapes, or that look like the fields of a line.
func randomText(r *rand.Rand, maxParts int) string {
	parts := []string{
		"a", "plain text ", `"`, `\`, "\n", "\x00", "\b", "\x7f", "<&>", "é", "☃", "\U0001F600", "\ufffd",
		",", `,"value":"`, `,"base64":`, `,"index":7}`, `\u0041`,
	}
	if r.IntN(2) == 0 { // These line breaks take another path through the node.
		parts = append(parts, "\u0085", "\u2028", "\u2029")
	}
	var text strings.Builder
	for range r.IntN(maxParts + 1) {
		text.WriteString(parts[r.IntN(len(parts))])
	}
	return text.String()
}

// setRandomEntry stores an entry, and returns it. A third of the values are not UTF-8. Half of them may be so long
// that the node sends them in several pieces.
func setRandomEntry(t *testing.T, c *client.Client, r *rand.Rand) client.Entry {
	maxParts := []int{10, 20_000}[r.IntN(2)]
	e := client.Entry{Key: "k" + randomText(r, 40), Value: randomText(r, maxParts)}
	if r.IntN(3) == 0 {
		at := r.IntN(len(e.Value) + 1)
		e.Value = e.Value[:at] + "\xff" + e.Value[at:]
	}
	if r.IntN(3) == 0 {
		maxSeconds := []int{100, 86_000}[r.IntN(2)]
		e.TTL = time.Duration(60+r.IntN(maxSeconds)) * time.Second
	}
	e.Index = txn(t, c, client.Set(e.Key, e.Value).WithTTL(e.TTL)).Index
	return e
}

// withRandomEntries calls check for one entry after another, while the store has no other key.
func withRandomEntries(t *testing.T, check func(t *testing.T, c *client.Client, e client.Entry)) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		r := rand.New(rand.NewPCG(1, 1))
		for range 120 {
			e := setRandomEntry(t, c, r)
			check(t, c, e)
			txn(t, c, client.Delete(e.Key))
		}
	})
}

// encoded returns the line that encoding/json makes of v. A node escapes U+0085 too.
func encoded[T any](t *testing.T, v T) string {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	require.NoError(t, encoder.Encode(v))
	return strings.ReplaceAll(line.String(), "\u0085", `\u0085`)
}

func TestBodyOfGetEqualsThatOfEncodingJSON(t *testing.T) {
	withRandomEntries(t, func(t *testing.T, c *client.Client, e client.Entry) {
		resp, err := c.Do(t.Context(), client.Request{Path: "/get?key=" + url.QueryEscape(e.Key)})

		if !utf8.ValidString(e.Value) {
			require.ErrorContains(t, err, "not UTF-8")
			return
		}
		require.NoError(t, err)
		require.Equal(t, encoded(t, map[string]string{"data": e.Value}), string(resp.Body))
	})
}

func TestLineOfAScanEqualsThatOfEncodingJSON(t *testing.T) {
	type line struct {
		Key    string  `json:"key"`
		Value  *string `json:"value,omitempty"`
		Base64 []byte  `json:"base64,omitempty"`
		Index  uint64  `json:"index"`
		TTL    int     `json:"ttl,omitempty"`
	}
	withRandomEntries(t, func(t *testing.T, c *client.Client, e client.Entry) {
		want := line{Key: e.Key, Index: e.Index, TTL: int(e.TTL / time.Second)}
		if utf8.ValidString(e.Value) {
			want.Value = &e.Value
		} else {
			want.Base64 = []byte(e.Value)
		}

		resp, err := c.Do(t.Context(), client.Request{Path: "/v1/kv"})

		require.NoError(t, err)
		first, _, _ := strings.Cut(string(resp.Body), "\n")
		require.Equal(t, encoded(t, want), first+"\n")
	})
}

// withBothFormats stores random entries, which fill several pages, and passes them to check in key order. One client
// receives its scans as records. The other receives JSON, because its proxy drops the header Accept.
func withBothFormats(t *testing.T, check func(t *testing.T, stored []client.Entry, viaRecords, viaJSON *client.Client)) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		writer := dial(node)
		r := rand.New(rand.NewPCG(2, 2))
		byKey := map[string]client.Entry{}
		for range 140 {
			e := setRandomEntry(t, writer, r)
			byKey[e.Key] = e
		}
		stored := slices.SortedFunc(maps.Values(byKey), func(a, b client.Entry) int { return strings.Compare(a.Key, b.Key) })
		viaRecords := dial(proxy(t, node, expectScansOfType(t, "application/vnd.dbdb.records", pass)))
		viaJSON := dial(proxy(t, node, expectScansOfType(t, "application/x-ndjson; charset=utf-8", dropAccept)))
		check(t, stored, viaRecords, viaJSON)
	})
}

// expectScansOfType passes each request to next, and checks the Content-Type of the responses to scans.
func expectScansOfType(t *testing.T, want string, next fault) fault {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/v1/kv" {
			w = editHeader{w, func(h http.Header) { assert.Equal(t, want, h.Get("Content-Type"), r.URL) }}
		}
		next(w, r, node)
	}
}

func TestListReturnsAnyEntriesUnchangedInBothFormats(t *testing.T) {
	withBothFormats(t, func(t *testing.T, stored []client.Entry, viaRecords, viaJSON *client.Client) {
		for format, c := range map[string]*client.Client{"records": viaRecords, "JSON": viaJSON} {
			listed, err := c.List(t.Context(), "")

			require.NoError(t, err, format)
			assert.True(t, slices.Equal(stored, listed), format) // A diff would have megabytes.
		}
	})
}

func TestPageOfRecordsEqualsThatOfJSON(t *testing.T) {
	withBothFormats(t, func(t *testing.T, stored []client.Entry, viaRecords, viaJSON *client.Client) {
		r := rand.New(rand.NewPCG(3, 3))
		for range 30 {
			o := client.PageOptions{
				Prefix:   []string{"", "k", "ka", "absent"}[r.IntN(4)],
				After:    stored[r.IntN(len(stored))].Key,
				Limit:    r.IntN(20),
				KeysOnly: r.IntN(3) == 0,
			}
			want, wantMore, err := viaJSON.Page(t.Context(), o)
			require.NoError(t, err)

			got, more, err := viaRecords.Page(t.Context(), o)

			require.NoError(t, err)
			assert.True(t, reflect.DeepEqual(want, got), "%+v", o) // This also tells a nil slice from an empty slice.
			assert.Equal(t, wantMore, more, "%+v", o)
		}
	})
}

// Programs parse the bodies of Do and Open themselves.
func TestOpenAndDoReceiveJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		set(t, c, "a", "1")
		const firstLine = `^\{"key":"a","value":"1","index":\d+\}\n`

		resp, err := c.Do(t.Context(), client.Request{Path: "/v1/kv?prefix=a"})
		require.NoError(t, err)
		assert.Regexp(t, firstLine, string(resp.Body))

		stream, err := c.Open(t.Context(), "/v1/kv?prefix=a")
		require.NoError(t, err)
		defer stream.Close()
		body, err := io.ReadAll(stream)
		require.NoError(t, err)
		assert.Regexp(t, firstLine, string(body))
	})
}
