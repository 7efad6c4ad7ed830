package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests how a watch merges the batches and errors that wait for a slow consumer.
//
// A delivery is one batch or one error. A reset is a batch that lists the whole state. It replaces the batch before it,
// but must not absorb later changes, which could add deletions or repeat keys.

func setOf(key, value string) []Event { return []Event{{Entry: Entry{Key: key, Value: value}}} }

func TestResetDiscardsTheChangesBeforeIt(t *testing.T) {
	change := deliveryOf(Batch{Events: setOf("a", "1"), Index: 1})
	reset := deliveryOf(Batch{Reset: true, Events: setOf("b", "2"), Index: 2})

	merged, ok := merge(change, reset)

	assert.True(t, ok)
	assert.Equal(t, reset, merged)
}

func TestIncompatibleDeliveriesAreNotMerged(t *testing.T) {
	change := deliveryOf(Batch{Events: setOf("a", "1")})
	large := deliveryOf(Batch{Events: setOf("a", strings.Repeat("v", maxMergedBytes/2))})
	failure := delivery{err: errors.New("outage")}
	reset := deliveryOf(Batch{Reset: true})
	for name, tc := range map[string]struct{ first, second delivery }{
		"a change after a reset":   {reset, change},
		"a change after an error":  {failure, change},
		"an error after a change":  {change, failure},
		"more than the size limit": {large, large},
	} {
		_, ok := merge(tc.first, tc.second)

		assert.False(t, ok, name)
	}
}
