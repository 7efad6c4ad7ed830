package client

import (
	"encoding/binary"
	"maps"
	"math"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the decoder of records with bodies that it builds itself. encoding_test.go uses those of a real node.

const endOfRecords = "\x00" + `{"index":18,"since":"3f2a0000-18"}` + "\n"

// recordHead returns the four numbers with which a record begins.
func recordHead(keyBytes, valueBytes, index, ttl uint64) string {
	var head []byte
	for _, number := range []uint64{keyBytes, valueBytes, index, ttl} {
		head = binary.AppendUvarint(head, number)
	}
	return string(head)
}

// recordOf returns the record of a permanent key at index 17.
func recordOf(key, value string) string {
	return recordHead(uint64(len(key)), uint64(len(value)), 17, 0) + key + value
}

func responseOf(contentType, body string) Response {
	return Response{Node: "node1", Status: http.StatusOK, Header: http.Header{"Content-Type": {contentType}}, Body: []byte(body)}
}

func TestParsePageChoosesTheFormatByTheContentType(t *testing.T) {
	records := recordOf("a", "1") + endOfRecords
	lines := `{"key":"a","value":"1","index":17}` + "\n" + `{"index":18,"since":"3f2a0000-18"}` + "\n"
	for _, tc := range []struct{ contentType, accepted, rejected string }{
		{recordsType, records, lines},
		{recordsType + "; charset=utf-8", records, lines},
		{"application/x-ndjson", lines, records},
		{"", lines, records},
	} {
		entries, _, since, err := ParsePage(responseOf(tc.contentType, tc.accepted))
		require.NoError(t, err, tc.contentType)
		assert.Equal(t, []Entry{{Key: "a", Value: "1", Index: 17}}, entries, tc.contentType)
		assert.Equal(t, "3f2a0000-18", since, tc.contentType)

		_, _, _, err = ParsePage(responseOf(tc.contentType, tc.rejected))
		assert.Error(t, err, tc.contentType)
	}
}

// falseLengths are bodies in which a record claims more bytes than follow it.
var falseLengths = map[string]string{
	"a key of 1 GiB":              recordHead(1<<30, 1, 17, 0) + "a1" + endOfRecords,
	"a value of 1 GiB":            recordHead(1, 1<<30, 17, 0) + "a1" + endOfRecords,
	"a length beyond 32 bits":     recordHead(1, 1<<32+1, 17, 0) + "a1" + endOfRecords,
	"lengths whose sum overflows": recordHead(3, math.MaxUint64, 17, 0) + "a1" + endOfRecords,
	"after a whole record":        recordOf("a", "whole") + recordHead(1, 1<<30, 17, 0) + "b2" + endOfRecords,
}

// malformedRecords are bodies with true lengths, which break another rule of the format.
var malformedRecords = map[string]string{
	"a record without a key":          recordOf("", "1") + endOfRecords,
	"a number beyond 64 bits":         "\x01\x01" + strings.Repeat("\xff", 10) + "\x01\x00a1" + endOfRecords,
	"no zero before the marker":       recordOf("a", "1") + endOfRecords[1:],
	"a marker without a resume token": recordOf("a", "1") + "\x00" + `{"index":18}` + "\n",
	"a record after the marker":       endOfRecords + recordOf("a", "1"),
}

func TestMalformedRecordsAreRejected(t *testing.T) {
	for name, body := range malformedRecords {
		entries, _, _, err := ParsePage(responseOf(recordsType, body))

		assert.EqualError(t, err, "node1 did not respond like a dbdb node", name)
		assert.Empty(t, entries, name)
	}
}

func TestCutRecordsNeverPassForAWholeResponse(t *testing.T) {
	// If this body is cut after its first value, it ends as a whole body does.
	body := recordOf("a", endOfRecords) + recordOf("b", strings.Repeat("v", 200)) + endOfRecords
	whole, _, _, err := ParsePage(responseOf(recordsType, body))
	require.NoError(t, err)
	require.Len(t, whole, 2)

	for length := range len(body) {
		_, _, _, err := ParsePage(responseOf(recordsType, body[:length]))

		assert.Error(t, err, "the first %d bytes", length)
	}
}

func TestFalseLengthIsRejectedWithoutAnAllocation(t *testing.T) {
	for name, text := range falseLengths {
		body := []byte(text)
		var ok bool

		allocations := testing.AllocsPerRun(100, func() { _, _, ok = parseRecords(body) })

		assert.False(t, ok, name)
		assert.Zero(t, allocations, name)
	}
}

func TestEntriesOfRecordsAreAllocatedAtOnce(t *testing.T) {
	body := strings.Repeat(recordOf("a", "1\n2\n"), 1000) + endOfRecords

	entries, _, ok := parseRecords([]byte(body))

	require.True(t, ok)
	assert.Len(t, entries, 1000)
	assert.Equal(t, 1000, cap(entries))
}

func TestKeptKeyRetainsNeitherItsValueNorTheResponse(t *testing.T) {
	body := []byte(recordOf("the key that the program keeps", strings.Repeat("v", 1000)) + endOfRecords)
	entries, _, ok := parseRecords(body)
	require.True(t, ok)
	key := entries[0].Key
	value := weak.Make(unsafe.StringData(entries[0].Value))
	response := weak.Make(&body[0])

	runtime.GC()

	assert.Nil(t, value.Value(), "the value is still in memory")
	assert.Nil(t, response.Value(), "the response is still in memory")
	runtime.KeepAlive(key)
}

// FuzzParseRecords gives the client any bytes as the records of a scan, and checks that it accepts only a whole body.
// Each entry must have a key, and must come from the body.
func FuzzParseRecords(f *testing.F) {
	f.Add([]byte(endOfRecords))
	f.Add([]byte(recordOf("a", "") + recordHead(1, 1, 300, 86400) + "b\xff" + endOfRecords))
	for _, bodies := range []map[string]string{falseLengths, malformedRecords} {
		for _, name := range slices.Sorted(maps.Keys(bodies)) {
			f.Add([]byte(bodies[name]))
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		entries, marker, ok := parseRecords(body)
		if !ok {
			require.Empty(t, entries)
			return
		}
		require.NotEmpty(t, marker.Since)
		for _, e := range entries {
			require.NotEmpty(t, e.Key)
			require.Contains(t, string(body), e.Key+e.Value)
		}
		for length := range body {
			_, _, ok := parseRecords(body[:length])
			require.False(t, ok, "the first %d bytes pass for a whole body", length)
		}
	})
}
