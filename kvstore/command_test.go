package kvstore

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func one(o Operation) Command { return Command{Operations: []Operation{o}} }

func TestCommandDecodesToItself(t *testing.T) {
	for _, c := range []Command{
		one(Operation{Op: Set, Key: []byte("x"), Value: []byte("23")}),
		one(Operation{Op: Set, Key: []byte("empty"), Value: []byte{}}),
		one(Operation{Op: Set, Key: []byte("a\x00\n/..%2F☃"), Value: []byte("\x00\xff")}),
		one(Operation{Op: Set, Key: bytes.Repeat([]byte("k"), MaxKeyBytes), Value: bytes.Repeat([]byte("v"), MaxValueBytes)}),
		one(Operation{Op: Del, Key: []byte("x"), Value: []byte{}}),
		{Session: 300, Slot: MaxSlots - 1, Seq: 1 << 40, Operations: []Operation{
			{Op: Del, Key: []byte("a"), Value: []byte{}, Conditional: true, If: 812},
			{Op: Set, Key: []byte("b"), Value: []byte("1"), Conditional: true},
			{Op: Check, Key: []byte("c"), Value: []byte{}, Conditional: true, If: 7},
			{Op: Set, Key: []byte("d"), Value: []byte("2")},
			{Op: Set, Key: []byte("e"), Value: []byte("3"), TTL: MaxTTL},
			{Op: Set, Key: []byte("f"), Value: []byte("4"), TTL: 1, Conditional: true, If: 9},
		}},
	} {
		data, err := Encode(c)
		require.NoError(t, err)
		got, err := Decode(data)
		require.NoError(t, err)
		assert.Equal(t, c, got)
	}
}

func TestCommandEncodingNeverChanges(t *testing.T) {
	// These bytes are in the logs of running clusters.
	data, err := Encode(Command{Session: 258, Slot: 3, Seq: 4, Operations: []Operation{
		{Op: Set, Key: []byte("x"), Value: []byte("23")},
		{Op: Del, Key: []byte("ab"), Conditional: true, If: 259},
	}})
	require.NoError(t, err)
	assert.Equal(t, "\x02"+"\x00\x00\x00\x00\x00\x00\x01\x02"+"\x00\x03"+"\x00\x00\x00\x00\x00\x00\x00\x04"+
		"\x82\x00\x02\x00\x00\x00\x00"+"\x00\x00\x00\x00\x00\x00\x01\x03"+"ab"+
		"\x01\x00\x01\x00\x00\x00\x02"+"x23", string(data))
	assert.Equal(t, "\x02", string(OpenSession()))

	data, err = Encode(one(Operation{Op: Set, Key: []byte("x"), Value: []byte("23"), Conditional: true, If: 259, TTL: 30}))
	require.NoError(t, err)
	assert.Equal(t, "\x03"+noSession[1:]+"\xc1\x00\x01\x00\x00\x00\x02"+"\x00\x00\x00\x00\x00\x00\x01\x03"+"\x00\x00\x00\x1e"+"x23", string(data))
}

func TestOnlyACommandWithATTLNeedsANewerCluster(t *testing.T) {
	assert.Zero(t, Needs(OpenSession()))
	assert.Zero(t, Needs(command(t, Set, "x", "1")))
	cmd, err := Encode(one(Operation{Op: Set, Key: []byte("x"), TTL: 1}))
	require.NoError(t, err)
	assert.EqualValues(t, TTLVersion, Needs(cmd))
}

func TestNumberOfARequestIsComplete(t *testing.T) {
	for _, c := range []Command{
		{Session: 7}, {Seq: 1}, {Slot: 1, Seq: 1}, {Session: 7, Slot: MaxSlots, Seq: 1}, {Session: 7, Slot: -1, Seq: 1}, {Session: raft.MaxIndex + 1, Seq: 1},
	} {
		c.Operations = []Operation{{Op: Del, Key: []byte("x")}}
		_, err := Encode(c)
		assert.ErrorIs(t, err, ErrMalformed, "%+v", c)
	}
}

func TestCommandsOfOlderLogsDecode(t *testing.T) {
	for data, want := range map[string]Operation{
		"\x01\x01\x00\x01x23": {Op: Set, Key: []byte("x"), Value: []byte("23")},
		"\x01\x02\x00\x02xy":  {Op: Del, Key: []byte("xy"), Value: []byte{}},
	} {
		got, err := Decode([]byte(data))
		require.NoError(t, err)
		assert.Equal(t, one(want), got)
	}
}

func TestBadCommandIsNotEncoded(t *testing.T) {
	set := func(key string, value int) Operation {
		return Operation{Op: Set, Key: []byte(key), Value: make([]byte, value)}
	}
	for name, tc := range map[string]struct {
		operations []Operation
		want       error
	}{
		"no operation":             {nil, ErrMalformed},
		"no op":                    {[]Operation{{Key: []byte("x")}}, ErrMalformed},
		"unknown op":               {[]Operation{{Op: 63, Key: []byte("x")}}, ErrMalformed},
		"empty key":                {[]Operation{set("", 1)}, ErrEmptyKey},
		"long key":                 {[]Operation{{Op: Del, Key: []byte(strings.Repeat("k", MaxKeyBytes+1))}}, ErrKeyTooLarge},
		"long value":               {[]Operation{set("x", MaxValueBytes+1)}, ErrValueTooLarge},
		"del and a value":          {[]Operation{{Op: Del, Key: []byte("x"), Value: []byte("v")}}, ErrMalformed},
		"check of nothing":         {[]Operation{{Op: Check, Key: []byte("x")}}, ErrMalformed},
		"a ttl of more than a day": {[]Operation{{Op: Set, Key: []byte("x"), TTL: MaxTTL + 1}}, ErrMalformed},
		"a negative ttl":           {[]Operation{{Op: Set, Key: []byte("x"), TTL: -1}}, ErrMalformed},
		"del and a ttl":            {[]Operation{{Op: Del, Key: []byte("x"), TTL: 1}}, ErrMalformed},
		"index of no if":           {[]Operation{{Op: Del, Key: []byte("x"), If: 7}}, ErrMalformed},
		"a key twice":              {[]Operation{set("x", 1), set("y", 1), set("x", 2)}, ErrKeyTwice},
		"a bad one of two":         {[]Operation{set("x", 1), set("", 1)}, ErrEmptyKey},
		"more than a message":      {[]Operation{set("x", MaxListBytes/2), set("y", MaxListBytes/2)}, ErrListTooLarge},
	} {
		data, err := Encode(Command{Operations: tc.operations})
		assert.ErrorIs(t, err, tc.want, name)
		assert.Nil(t, data)
	}
}

func TestLongestListIsEncoded(t *testing.T) {
	var list []Operation
	const value = MaxListBytes/64 - OperationBytes - 2
	for i := range 64 {
		list = append(list, Operation{Op: Set, Key: fmt.Appendf(nil, "%02d", i), Value: make([]byte, value)})
	}
	_, err := Encode(Command{Operations: list})
	assert.NoError(t, err)
	list[7].Value = make([]byte, value+1)
	_, err = Encode(Command{Operations: list})
	assert.ErrorIs(t, err, ErrListTooLarge)
}

// noSession begins a command without a session.
const noSession = "\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"

var malformedCommands = map[string]string{
	"nothing":                       "",
	"another format":                "\x03\x01\x00\x01x",
	"no operation":                  noSession,
	"no session and no operation":   "\x03",
	"a ttl in format 2":             noSession + "\x41\x00\x01\x00\x00\x00\x00\x00\x00\x00\x1ex",
	"format 3 without a ttl":        "\x03" + noSession[1:] + "\x01\x00\x01\x00\x00\x00\x00x",
	"a ttl of 0":                    "\x03" + noSession[1:] + "\x41\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00x",
	"a cut-off ttl":                 "\x03" + noSession[1:] + "\x41\x00\x01\x00\x00\x00\x00\x00\x00",
	"a cut-off number":              "\x02\x00\x00\x00",
	"a session without a number":    "\x02\x00\x00\x00\x00\x00\x00\x00\x07" + noSession[9:] + "\x02\x00\x01\x00\x00\x00\x00x",
	"a cut-off header":              noSession + "\x01\x00\x01",
	"a cut-off condition":           noSession + "\x81\x00\x01\x00\x00\x00\x00\x00x",
	"an unknown op":                 noSession + "\x3f\x00\x01\x00\x00\x00\x00x",
	"a key beyond the end":          noSession + "\x01\xff\xff\x00\x00\x00\x00x",
	"a value beyond the end":        noSession + "\x01\x00\x01\xff\xff\xff\xffx",
	"an empty key":                  noSession + "\x01\x00\x00\x00\x00\x00\x01x",
	"a del with a value":            noSession + "\x02\x00\x01\x00\x00\x00\x01xy",
	"a check of nothing":            noSession + "\x03\x00\x01\x00\x00\x00\x00x",
	"keys out of order":             noSession + "\x02\x00\x01\x00\x00\x00\x00y\x02\x00\x01\x00\x00\x00\x00x",
	"a key twice":                   noSession + "\x02\x00\x01\x00\x00\x00\x00x\x02\x00\x01\x00\x00\x00\x00x",
	"an old one with a cut header":  "\x01\x01\x00",
	"an old one with an unknown op": "\x01\x3f\x00\x01x",
	"an old one with a check":       "\x01\x03\x00\x01x",
	"an old one with a cut key":     "\x01\x01\xff\xffx",
	"an old del with a value":       "\x01\x02\x00\x01xy",
	"JSON":                          `{"op":"set"}`,
}

func TestMalformedCommandDoesNotDecode(t *testing.T) {
	for name, data := range malformedCommands {
		_, err := Decode([]byte(data))
		assert.Error(t, err, name)
	}
}

func BenchmarkEncodeAndDecode(b *testing.B) {
	c := one(Operation{Op: Set, Key: []byte("key00000001"), Value: make([]byte, 100)})
	var buf [1]Operation
	b.ReportAllocs()
	for b.Loop() {
		data, err := Encode(c)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := decode(data, buf[:0]); err != nil {
			b.Fatal(err)
		}
	}
}
