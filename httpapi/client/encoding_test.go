package client_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/require"
)

// This file checks, for random keys and values, that a node and the client agree with encoding/json.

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

// withRandomEntries stores one entry after another, and calls check for each. A third of the values are not UTF-8.
// Half of them may be so long that the node encodes them in several pieces.
func withRandomEntries(t *testing.T, check func(t *testing.T, c *client.Client, e client.Entry)) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		r := rand.New(rand.NewPCG(1, 1))
		for k := range 120 {
			e := client.Entry{Key: "k" + randomText(r, 10), Value: randomText(r, []int{10, 20_000}[k%2])}
			if k%3 == 0 {
				at := r.IntN(len(e.Value) + 1)
				e.Value = e.Value[:at] + "\xff" + e.Value[at:]
			}
			if k%5 == 0 {
				e.TTL = time.Hour
			}
			e.Index = txn(t, c, client.Set(e.Key, e.Value).WithTTL(e.TTL)).Index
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

func TestListReturnsAnyEntryUnchanged(t *testing.T) {
	withRandomEntries(t, func(t *testing.T, c *client.Client, e client.Entry) {
		listed, err := c.List(t.Context(), "")

		require.NoError(t, err)
		require.Equal(t, []client.Entry{e}, listed)
	})
}
