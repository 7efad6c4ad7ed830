package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests how a watch merges the batches and errors that wait for a slow consumer.

func setOf(key, value string) []Event { return []Event{{Entry: Entry{Key: key, Value: value}}} }

func TestResetDiscardsTheChangesBeforeIt(t *testing.T) {
	reset := deliveryOf(Batch{Reset: true, Events: setOf("b", "2"), Index: 2})
	merged, ok := merge(deliveryOf(Batch{Events: setOf("a", "1"), Index: 1}), reset)
	assert.True(t, ok)
	assert.Equal(t, reset, merged)
}

func TestWhatIsNotMerged(t *testing.T) {
	change := deliveryOf(Batch{Events: setOf("a", "1")})
	large := deliveryOf(Batch{Events: setOf("a", strings.Repeat("v", maxMergedBytes/2))})
	failure := delivery{err: errors.New("outage")}
	for name, pair := range map[string][2]delivery{
		"a change into a state":    {deliveryOf(Batch{Reset: true}), change},
		"a change into an error":   {failure, change},
		"an error into a change":   {change, failure},
		"more than the size limit": {large, large},
	} {
		_, ok := merge(pair[0], pair[1])
		assert.False(t, ok, name)
	}
}
