package model

// These tests give the model short histories, and check its verdict. For example,
//
//	ok 2 x=a; unknown -x; get x=a@2; get -x
//
// says that a write at index 2 set x to a, and that a delete of x got no response. One read then found x with index 2,
// and the next read found no x. In a write, x=b/2 sets x only if x has index 2. The value "brief" may expire three
// operations later. "scan 2" lists all keys at index 2, and "then 3" continues that scan as a watch, up to index 3.
// kit_test.go explains the whole notation.
//
// In the names of the cases, an unknown write is a write without a response, and a swap is a set with a condition.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestModelAcceptsValidHistories(t *testing.T) {
	tests := []struct{ name, history string }{
		// Reads and writes get responses.
		{"one after the other", "ok 2 x=a; get x=a@2; ok 3 -x; get -x"},
		{"a read during a write sees either", "slow 2 x=a; get -x; get x=a@2"},
		{"a read during a delete sees either", "ok 2 x=a; slow 3 -x; get x=a@2; get -x"},
		{"a stale read", "ok 2 x=a; ok 3 x=b; stale x=a@2"},
		{"a failed write", "failed x=a; get -x"},

		// A write without a response may take effect at any later time, or never.
		{"an unknown write takes effect late", "unknown x=a; get -x; get x=a@2"},
		{"an unknown delete takes effect late", "ok 2 x=a; unknown -x; get x=a@2; get -x"},
		{"two unknown deletes", "unknown -x; unknown -x; ok 2 x=a; get -x; ok 5 x=b; get -x"},
		{"a conflict with an unknown write", "unknown x=a; get x=?@2"},
		{"an unknown swap follows a later delete", "ok 2 x=a; unknown x=b/0; unknown -x; get x=b@4"},

		// Conditions, TTLs, scans and watches have rules of their own.
		{"conditions hold", "ok 2 x=a/0; ok 3 x=b/2"},
		{"a key expires", "ok 2 x=brief; get x=brief@2; get -y; get -x; ok 4 x=a/0"},
		{"a page ends early", "ok 2 x=a y=b; page 2 x=a@2"},
		{"a watch shows every change", "scan 1; ok 2 x=a y=b; ok 3 -x -z; then 2 x=a@2 y=b@2; then 4 -x@3; then 4"},
		{"a reset skips changes", "scan 1; ok 2 x=a; ok 3 x=b; reset 3 x=b@3"},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			violations := parseHistory(tc.history).Check()

			assert.Empty(t, violations)
		})
	}
}

// Each history has one mistake, so the model must report exactly one violation.
func TestModelRejectsInvalidHistories(t *testing.T) {
	tests := []struct{ name, history, wantInSummary string }{
		// A response must agree with the writes before it.
		{"an outdated read", "ok 2 x=a; ok 3 x=b; get x=a@2", "contradicts"},
		{"a read goes back", "ok 2 x=a; slow 3 x=b; get x=b@3; get x=a@2", "contradicts"},
		{"a lost write", "ok 2 x=a; get -x; ok 3 -x", "contradicts"},
		{"a delete is undone", "ok 2 x=a; ok 3 -x; get x=a@2", "contradicts"},
		{"a value was never written", "ok 2 x=a; get x=z@2", "contradicts"},
		{"a text value is rejected as binary", "ok 2 x=a; get x=" + BinaryValue + "@2", "contradicts"},
		{"a TTL ends early", "ok 2 x=brief; get -x", "contradicts"},
		{"a failed write is read", "failed x=a; get x=a@2", "took effect"},
		{"an index is reused", "ok 2 x=a; ok 2 y=b", "same log index"},

		// A write without a response takes effect at most once, and a key that is gone stays gone.
		{"an unknown write comes and goes", "unknown x=a; get x=a@2; get -x", "contradicts"},
		{"an unknown write is read before its call", "get x=a@2; unknown x=a", "before its call"},
		{"an unknown write comes twice", "unknown x=a; get x=a@2; ok 3 x=b; get x=a@4", "twice"},
		{"an unknown delete comes and goes", "ok 2 x=a; unknown -x; get -x; get x=a@2", "came back"},
		{"an unknown delete comes twice", "unknown -x; ok 2 x=a; get -x; ok 5 x=b; get -x", "more often"},
		{"a key returns after a scan", "ok 2 x=a; unknown -x; scan 3; get x=a@2", "came back"},
		{"an expired key returns", "ok 2 x=brief; scan 2 x=brief@2; get -y; then 3 -x@3; get x=brief@2", "came back"},

		// A write takes effect whole, and only if its conditions hold.
		{"an unknown delete cannot have won", "ok 2 x=a; unknown -x/1; get -x", "contradicts"},
		{"both swaps win", "slow 2 x=a/0; ok 3 x=b/0", "contradicts"},
		{"an unknown swap cannot have won", "ok 2 x=a; unknown x=b/0; get x=b@3", "contradicts"},
		{"a conflict with an overwritten value", "ok 2 x=a; ok 3 x=b; get x=?@2", "contradicts"},
		{"a conflict with no write", "ok 2 x=a; get x=?@3", "contradicts"},
		{"half of a transaction", "unknown x=a y=b; scan 2 x=a@2", "contradicts"},
		{"reads of two states", "ok 2 x=a; slow 3 x=b y=c; get x=a@2 y=c@3", "contradicts"},

		// A scan is current, ordered and complete.
		{"an outdated scan", "ok 2 x=a; scan 1", "older"},
		{"an unordered scan", "ok 2 x=a y=b; scan 2 y=b@2 x=a@2", "key order"},
		{"a long page", "ok 2 x=a y=b z=c; scan 2 x=a@2 y=b@2 z=c@2", "limit"},
		{"a page skips a key", "ok 2 x=a y=b z=c; page 2 y=b@2", "contradicts"},
		{"the last page has more", "ok 2 x=a; page 2 x=a@2", "none follows"},

		// A watch shows exactly the changes that happened, in order.
		{"a watch has a gap", "scan 1; ok 2 x=a; ok 3 x=b; then 3 x=b@3", "skipped"},
		{"a watch drops a deletion", "ok 2 x=a; scan 2 x=a@2; ok 3 -x; then 3", "skipped"},
		{"a watch drops an expiry", "ok 2 x=brief; scan 2 x=brief@2; then 4; scan 4", "disagree"},
		{"a watch invents a deletion", "scan 1; ok 2 -x; then 2 -x@2", "did not happen"},
		{"a watch splits a transaction", "scan 1; ok 2 x=a y=b; then 2 x=a@2; then 2 y=b@2", "split"},
		{"a watch goes back", "ok 2 x=a; scan 2 x=a@2; reset 1", "went back"},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			h := parseHistory(tc.history)
			violations := h.Check()

			require.Len(t, violations, 1)
			assert.Contains(t, violations[0].Summary, tc.wantInSummary)
			assert.Equal(t, tc.wantInSummary == "twice", h.AppliedTwice.Load())
		})
	}
}

func TestViolationHasOnlyTheOperationsThatContradict(t *testing.T) {
	// In a long history, each write is followed by a read. One read is outdated by one write.
	const firstIndex, outdatedAt, lastIndex = 2, 12, 39
	var operations []string
	for index := firstIndex; index <= lastIndex; index++ {
		shown := index
		if index == outdatedAt {
			shown = index - 1
		}
		write := fmt.Sprintf("ok %d x=v%d", index, index)
		read := fmt.Sprintf("get x=v%d@%d", shown, shown)
		operations = append(operations, write, read)
	}

	violations := parseHistory(strings.Join(operations, "; ")).Check()

	require.Len(t, violations, 1)
	var evidence []string
	for _, op := range violations[0].Ops {
		evidence = append(evidence, op.Text)
	}
	assert.Equal(t, []string{
		`ok: [set x="v11"] → index 11`,
		`ok: [set x="v12"] → index 12`,
		`get → [x="v11" of index 11]`,
		`at index 12 there is x="v12" of index 12, but the client has x="v11" of index 11`,
	}, evidence)
}
