package model

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// parseHistory reads operations that follow each other, a second apart. Each has a verb, perhaps an index, and keys:
//
//	ok 5 x=a/3 -y    a write at index 5 sets x if its index is 3, and deletes y; also failed, unknown and slow
//	get x=a@5 -y     a read without a marker finds x with index 5, and no y; also stale
//	scan 5 x=a@5     a scan of all keys, or the beginning of a watch; also backup, and page, which has more
//	then 7 -x@6      the watch's next batch; also reset
//
// The value "brief" has a TTL of 3 s. A slow write returns after all other operations.
func parseHistory(text string) *History {
	h := &History{}
	for k, line := range strings.Split(text, "; ") {
		words := strings.Fields(line)
		verb, keys := words[0], words[1:]
		index, err := strconv.ParseUint(keys[0], 10, 64)
		if err == nil {
			keys = keys[1:]
		}
		call := time.Duration(k) * time.Second
		o := history.Op{Text: verb, Call: call, Return: call + 1, Outcome: history.Succeeded}
		w := Write{Op: o, Guarantee: history.Linearizability, Index: index}
		r := &Read{Op: o, Guarantee: history.Linearizability, Index: index, IsChanges: verb == "then", More: verb == "page"}
		for _, word := range keys {
			a, e := parseKey(word)
			w.Actions = append(w.Actions, a)
			r.Entries = append(r.Entries, e)
		}
		switch verb {
		case "slow":
			w.Return = time.Hour
			h.AddWrite(w)
		case "ok", "failed", "unknown":
			w.Outcome = history.Outcome(verb)
			h.AddWrite(w)
		case "get", "stale":
			r.Stale = verb == "stale"
			h.AddView(r)
		case "scan", "page", "backup":
			r.Query = &Query{Limit: 2, SkipTTLs: verb == "backup"}
			h.AddView(r)
		case "then", "reset":
			r.Query = &Query{}
			r.Stale = true
			h.views[0] = append(h.views[0], r)
		}
	}
	return h
}

func parseKey(word string) (Action, Entry) {
	word, condition, isConditional := strings.Cut(word, "/")
	word, index, _ := strings.Cut(word, "@")
	word, isDeleted := strings.CutPrefix(word, "-")
	a := Action{Kind: SetKey}
	a.Key, a.Value, _ = strings.Cut(word, "=")
	number, _ := strconv.ParseUint(condition+index, 10, 64)
	if isDeleted {
		a.Kind = DeleteKey
	}
	if isConditional {
		a.Condition = &number
	}
	if a.Value == "brief" {
		a.TTL = 3
	}
	return a, Entry{Key: a.Key, Value: a.Value, Index: number, TTL: a.TTL, Deleted: isDeleted && number != 0}
}

func TestModelAcceptsValidHistories(t *testing.T) {
	for name, history := range map[string]string{
		"one after the other":                    "ok 2 x=a; get x=a@2; ok 3 -x; get -x",
		"a read during a write sees either":      "slow 2 x=a; get -x; get x=a@2",
		"a read during a delete sees either":     "ok 2 x=a; slow 3 -x; get x=a@2; get -x",
		"a stale read":                           "ok 2 x=a; ok 3 x=b; stale x=a@2",
		"a failed write":                         "failed x=a; get -x",
		"an unknown write takes effect late":     "unknown x=a; get -x; get x=a@2",
		"an unknown delete takes effect late":    "ok 2 x=a; unknown -x; get x=a@2; get -x",
		"two unknown deletes":                    "unknown -x; unknown -x; ok 2 x=a; get -x; ok 5 x=b; get -x",
		"a conflict with an unknown write":       "unknown x=a; get x=?@2",
		"an unknown swap follows a later delete": "ok 2 x=a; unknown x=b/0; unknown -x; get x=b@4",
		"conditions hold":                        "ok 2 x=a/0; ok 3 x=b/2",
		"a key expires":                          "ok 2 x=brief; get x=brief@2; get -y; get -x; ok 4 x=a/0",
		"a backup skips an unknown write's TTL":  "ok 2 x=a; unknown x=brief; backup 3",
		"a page ends early":                      "ok 2 x=a y=b; page 2 x=a@2",
		"a watch shows every change":             "scan 1; ok 2 x=a y=b; ok 3 -x -z; then 2 x=a@2 y=b@2; then 4 -x@3; then 4",
		"a reset skips changes":                  "scan 1; ok 2 x=a; ok 3 x=b; reset 3 x=b@3",
	} {
		assert.Empty(t, parseHistory(history).Check(), name)
	}
}

func TestModelRejectsInvalidHistories(t *testing.T) {
	for _, tc := range []struct{ name, history, summary string }{
		{"an outdated read", "ok 2 x=a; ok 3 x=b; get x=a@2", "contradicts"},
		{"a read goes back", "ok 2 x=a; slow 3 x=b; get x=b@3; get x=a@2", "contradicts"},
		{"a lost write", "ok 2 x=a; get -x; ok 3 -x", "contradicts"},
		{"a delete is undone", "ok 2 x=a; ok 3 -x; get x=a@2", "contradicts"},
		{"a value was never written", "ok 2 x=a; get x=z@2", "contradicts"},
		{"a TTL ends early", "ok 2 x=brief; get -x", "contradicts"},
		{"a failed write is read", "failed x=a; get x=a@2", "took effect"},
		{"an index is reused", "ok 2 x=a; ok 2 y=b", "same log index"},
		{"an unknown write comes and goes", "unknown x=a; get x=a@2; get -x", "contradicts"},
		{"an unknown write is read before its call", "get x=a@2; unknown x=a", "before its call"},
		{"an unknown write comes twice", "unknown x=a; get x=a@2; ok 3 x=b; get x=a@4", "twice"},
		{"an unknown delete comes and goes", "ok 2 x=a; unknown -x; get -x; get x=a@2", "came back"},
		{"an unknown delete comes twice", "unknown -x; ok 2 x=a; get -x; ok 5 x=b; get -x", "more often"},
		{"a key returns after a scan", "ok 2 x=a; unknown -x; scan 3; get x=a@2", "came back"},
		{"a key returns after its expiry", "ok 2 x=brief; scan 2 x=brief@2; get -y; then 3 -x@3; get x=brief@2", "came back"},
		{"a text value is rejected as binary", "ok 2 x=a; get x=" + BinaryValue + "@2", "contradicts"},
		{"an unknown delete cannot have won", "ok 2 x=a; unknown -x/1; get -x", "contradicts"},
		{"both swaps win", "slow 2 x=a/0; ok 3 x=b/0", "contradicts"},
		{"an unknown swap cannot have won", "ok 2 x=a; unknown x=b/0; get x=b@3", "contradicts"},
		{"a conflict with an overwritten value", "ok 2 x=a; ok 3 x=b; get x=?@2", "contradicts"},
		{"a conflict with no write", "ok 2 x=a; get x=?@3", "contradicts"},
		{"half of a transaction", "unknown x=a y=b; scan 2 x=a@2", "contradicts"},
		{"reads of two states", "ok 2 x=a; slow 3 x=b y=c; get x=a@2 y=c@3", "contradicts"},
		{"an outdated scan", "ok 2 x=a; scan 1", "older"},
		{"an unordered scan", "ok 2 x=a y=b; scan 2 y=b@2 x=a@2", "key order"},
		{"a long page", "ok 2 x=a y=b z=c; scan 2 x=a@2 y=b@2 z=c@2", "limit"},
		{"a page skips a key", "ok 2 x=a y=b z=c; page 2 y=b@2", "contradicts"},
		{"the last page has more", "ok 2 x=a; page 2 x=a@2", "none follows"},
		{"a watch has a gap", "scan 1; ok 2 x=a; ok 3 x=b; then 3 x=b@3", "skipped"},
		{"a watch drops a deletion", "ok 2 x=a; scan 2 x=a@2; ok 3 -x; then 3", "skipped"},
		{"a watch drops an expiry", "ok 2 x=brief; scan 2 x=brief@2; then 4; scan 4", "disagree"},
		{"a watch invents a deletion", "scan 1; ok 2 -x; then 2 -x@2", "did not happen"},
		{"a watch splits a transaction", "scan 1; ok 2 x=a y=b; then 2 x=a@2; then 2 y=b@2", "split"},
		{"a watch goes back", "ok 2 x=a; scan 2 x=a@2; reset 1", "went back"},
	} {
		violations := parseHistory(tc.history).Check()
		if assert.Len(t, violations, 1, tc.name) {
			assert.Contains(t, violations[0].Summary, tc.summary, tc.name)
		}
	}
}

// staleRead is a long history with one wrong read.
func staleRead() *History {
	var lines []string
	for k := 2; k < 40; k++ {
		lines = append(lines, fmt.Sprintf("ok %d x=v%[1]d; get x=v%[1]d@%[1]d", k))
	}
	return parseHistory(strings.Replace(strings.Join(lines, "; "), "v12@12", "v11@11", 1))
}

func TestViolationHasOnlyTheOperationsThatContradict(t *testing.T) {
	violations := staleRead().Check()
	require.Len(t, violations, 1)
	var texts []string
	for _, o := range violations[0].Ops {
		texts = append(texts, o.Text)
	}
	assert.Equal(t, []string{
		`ok: [set x="v11"] → index 11`,
		`ok: [set x="v12"] → index 12`,
		`get → [x="v11" of index 11]`,
		`at index 12 there is x="v12" of index 12, but the client has x="v11" of index 11`,
	}, texts)
}
