package kvstore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the encoding of the results that Store.Apply returns.

// resultEntryIndex is the index of the log entry whose result the tests encode and decode. A success
// at the entry's own index is a special case, which is encoded as no bytes.
const resultEntryIndex = 7

func TestResultRoundTrip(t *testing.T) {
	for name, result := range map[string]Result{
		"done at its own index":      {Outcome: Done, Index: resultEntryIndex},
		"done at an earlier index":   {Outcome: Done, Index: 3},
		"replayed":                   {Outcome: Done, Index: resultEntryIndex, Replayed: true},
		"condition on a missing key": {Outcome: ConditionFailed},
		"operation beyond 16 bits":   {Outcome: ConditionFailed, Index: 5, Operation: 1 << 16},
		"unknown session":            {Outcome: UnknownSession},
		"refused":                    {Outcome: Refused},
		"stale position":             {Outcome: StalePosition},
	} {
		t.Run(name, func(t *testing.T) {
			data := result.encode(resultEntryIndex)
			decoded, err := DecodeResult(resultEntryIndex, data)

			require.NoError(t, err)
			assert.Equal(t, result, decoded)
		})
	}
}

func TestDecodeResultRejectsMalformedResults(t *testing.T) {
	for name, data := range map[string]string{
		"only an outcome": "\x01",
		"text":            "refused",
		"unknown outcome": "\x09" + strings.Repeat("\x00", resultBytes-1),
	} {
		t.Run(name, func(t *testing.T) {
			_, err := DecodeResult(resultEntryIndex, []byte(data))

			assert.Error(t, err)
		})
	}
}
