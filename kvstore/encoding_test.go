package kvstore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the conversion of commands to and from bytes. encoding.go describes the layout.

// The tests assemble commands from these fields. The bytes are spelled out, because the logs of
// running clusters contain them, and a change to a constant in encoding.go must fail a test.
const (
	format1 = "\x01" // has a single operation, without a session or a value length
	format2 = "\x02"
	format3 = "\x03" // adds TTLs

	session0  = "\x00\x00\x00\x00\x00\x00\x00\x00"
	session7  = "\x00\x00\x00\x00\x00\x00\x00\x07"
	slot0     = "\x00\x00"
	seq0      = "\x00\x00\x00\x00\x00\x00\x00\x00"
	noSession = session0 + slot0 + seq0

	opSet      = "\x01"
	opDel      = "\x02"
	opCheck    = "\x03"
	opUnknown  = "\x3f"
	opSetTTL   = "\x41"
	opSetIf    = "\x81"
	opDelIf    = "\x82"
	opSetIfTTL = "\xc1"

	keyLen0   = "\x00\x00"
	keyLen1   = "\x00\x01"
	keyLen2   = "\x00\x02"
	keyLenMax = "\xff\xff"

	valueLen0   = "\x00\x00\x00\x00"
	valueLen1   = "\x00\x00\x00\x01"
	valueLen2   = "\x00\x00\x00\x02"
	valueLenMax = "\xff\xff\xff\xff"

	index259 = "\x00\x00\x00\x00\x00\x00\x01\x03"
	ttl0     = "\x00\x00\x00\x00"
	ttl30    = "\x00\x00\x00\x1e"

	encodedDelX = opDel + keyLen1 + valueLen0 + "x"
	encodedDelY = opDel + keyLen1 + valueLen0 + "y"
)

func TestCommandRoundTrip(t *testing.T) {
	noValue := []byte{} // Decode never returns a nil value.
	for name, command := range map[string]Command{
		"set":         commandOf(setOp("x", "23")),
		"empty value": commandOf(setOp("empty", "")),
		"binary data": commandOf(setOp("a\x00\n/..%2F☃", "\x00\xff")),
		"largest set": commandOf(setOp(strings.Repeat("k", MaxKeyBytes), strings.Repeat("v", MaxValueBytes))),
		"del":         commandOf(Operation{Op: Del, Key: []byte("x"), Value: noValue}),
		"transaction in a session": {Session: 300, Slot: MaxSlots - 1, Seq: 1 << 40, Operations: []Operation{
			{Op: Del, Key: []byte("a"), Value: noValue, Conditional: true, If: 812},
			{Op: Set, Key: []byte("b"), Value: []byte("1"), Conditional: true},
			{Op: Check, Key: []byte("c"), Value: noValue, Conditional: true, If: 7},
			{Op: Set, Key: []byte("d"), Value: []byte("2")},
			{Op: Set, Key: []byte("e"), Value: []byte("3"), TTL: MaxTTL},
			{Op: Set, Key: []byte("f"), Value: []byte("4"), TTL: 1, Conditional: true, If: 9},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			data, err := Encode(command)
			require.NoError(t, err)
			decoded, err := Decode(data)
			require.NoError(t, err)

			assert.Equal(t, command, decoded)
		})
	}
}

func TestTransactionEncodingNeverChanges(t *testing.T) {
	operations := []Operation{setOp("x", "23"), delOp("ab").ifIndex(259)}
	const want = format2 +
		"\x00\x00\x00\x00\x00\x00\x01\x02" + // session
		"\x00\x03" + // slot
		"\x00\x00\x00\x00\x00\x00\x00\x04" + // seq
		opDelIf + keyLen2 + valueLen0 + index259 + "ab" + // The operations are sorted by key.
		opSet + keyLen1 + valueLen2 + "x" + "23"

	data, err := Encode(Command{Session: 0x0102, Slot: 3, Seq: 4, Operations: operations})

	require.NoError(t, err)
	assert.Equal(t, want, string(data))
}

func TestTTLEncodingNeverChanges(t *testing.T) {
	command := commandOf(setOp("x", "23").ifIndex(259).withTTL(30))
	const want = format3 + noSession + opSetIfTTL + keyLen1 + valueLen2 + index259 + ttl30 + "x" + "23"

	data, err := Encode(command)

	require.NoError(t, err)
	assert.Equal(t, want, string(data))
}

func TestOpenSessionEncodingNeverChanges(t *testing.T) {
	data := OpenSession()

	assert.Equal(t, format2, string(data))
}

func TestDecodeReadsFormat1(t *testing.T) {
	for _, tc := range []struct {
		data string
		want Operation
	}{
		{data: format1 + opSet + keyLen1 + "x" + "23", want: setOp("x", "23")},
		{data: format1 + opDel + keyLen2 + "xy", want: Operation{Op: Del, Key: []byte("xy"), Value: []byte{}}},
	} {
		decoded, err := Decode([]byte(tc.data))

		require.NoError(t, err, "decoding %q", tc.data)
		assert.Equal(t, commandOf(tc.want), decoded)
	}
}

// malformedCommands maps each defect to a command that has it. The commands also seed FuzzApply.
var malformedCommands = map[string]string{
	"no bytes": "",
	"JSON":     `{"op":"set"}`,

	"truncated session":          format2 + session0[:3],
	"session without a seq":      format2 + session7 + slot0 + seq0 + encodedDelX,
	"no operations":              format2 + noSession,
	"truncated operation header": format2 + noSession + opSet + keyLen1,
	"truncated condition":        format2 + noSession + opSetIf + keyLen1 + valueLen0 + index259[:1] + "x",
	"unknown op":                 format2 + noSession + opUnknown + keyLen1 + valueLen0 + "x",
	"truncated key":              format2 + noSession + opSet + keyLenMax + valueLen0 + "x",
	"truncated value":            format2 + noSession + opSet + keyLen1 + valueLenMax + "x",
	"empty key":                  format2 + noSession + opSet + keyLen0 + valueLen1 + "x",
	"del with a value":           format2 + noSession + opDel + keyLen1 + valueLen1 + "x" + "y",
	"check without a condition":  format2 + noSession + opCheck + keyLen1 + valueLen0 + "x",
	"keys out of order":          format2 + noSession + encodedDelY + encodedDelX,
	"duplicate key":              format2 + noSession + encodedDelX + encodedDelX,
	"format 2 with a TTL":        format2 + noSession + opSetTTL + keyLen1 + valueLen0 + ttl30 + "x",

	"format 3 without a header":     format3,
	"format 3 laid out as format 1": format3 + opSet + keyLen1 + "x",
	"format 3 without a TTL":        format3 + noSession + opSet + keyLen1 + valueLen0 + "x",
	"zero TTL":                      format3 + noSession + opSetTTL + keyLen1 + valueLen0 + ttl0 + "x",
	"truncated TTL":                 format3 + noSession + opSetTTL + keyLen1 + valueLen0 + ttl30[:2],

	"format 1 with a truncated header": format1 + opSet + keyLen1[:1],
	"format 1 with an unknown op":      format1 + opUnknown + keyLen1 + "x",
	"format 1 with a check":            format1 + opCheck + keyLen1 + "x",
	"format 1 with a truncated key":    format1 + opSet + keyLenMax + "x",
	"format 1 with a value in a del":   format1 + opDel + keyLen1 + "x" + "y",
}

func TestDecodeRejectsMalformedCommands(t *testing.T) {
	for name, data := range malformedCommands {
		t.Run(name, func(t *testing.T) {
			_, err := Decode([]byte(data))

			assert.Error(t, err)
		})
	}
}

func TestNeedsReturnsTheRequiredClusterVersion(t *testing.T) {
	const anyVersion = 0
	for name, tc := range map[string]struct {
		cmd  []byte
		want uint64
	}{
		"open a session": {cmd: OpenSession(), want: anyVersion},
		"set":            {cmd: encodeOps(t, setOp("x", "1")), want: anyVersion},
		"set with a TTL": {cmd: encodeOps(t, setOp("x", "").withTTL(1)), want: TTLVersion},
	} {
		t.Run(name, func(t *testing.T) {
			version := Needs(tc.cmd)

			assert.Equal(t, tc.want, version)
		})
	}
}

func TestCheckRejectsACommandInANewerFormat(t *testing.T) {
	err := New().Check([]byte("\x05the future"))

	assert.Regexp(t, `^a newer version is needed.* command .*format 5.* up to 4`, err)
}

// A malformed command changes no key on any replica, so it is safe to apply.
func TestCheckAcceptsMalformedCommandsThatAreNotNewer(t *testing.T) {
	for _, data := range []string{"", "\x00", "\x01damaged", "\x02damaged", "\x03damaged", "\x04damaged"} {
		err := New().Check([]byte(data))

		assert.NoError(t, err, "checking %q", data)
	}
}

func BenchmarkEncodeAndDecode(b *testing.B) {
	command := commandOf(setOp("key00000001", strings.Repeat("v", 100)))
	var operations [1]Operation // Store.Apply also decodes into an array, to avoid an allocation.

	b.ReportAllocs()
	for b.Loop() {
		data, err := Encode(command)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := decode(data, operations[:0]); err != nil {
			b.Fatal(err)
		}
	}
}
