package logview

import (
	"strings"
	"testing"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The tests of dbdb log, in package commands, cover the rest of this package.

var twoMembers = raft.Configuration{Version: 9, Members: []raft.Member{
	{ID: "n1.a", Role: raft.Voter, RaftAddr: "a:1", HTTPAddr: "a:2"},
	{ID: "n2.b", Role: raft.Learner, RaftAddr: "b:1", HTTPAddr: "b:2"},
}}

func TestLogDescribesEveryKindOfEntry(t *testing.T) {
	command := func(c kvstore.Command) raft.Entry {
		data, err := kvstore.Encode(c)
		require.NoError(t, err)
		return raft.Entry{Kind: raft.EntryCommand, Data: data}
	}
	write := func(operations ...kvstore.Operation) raft.Entry {
		return command(kvstore.Command{Operations: operations})
	}
	set := func(key, value string) kvstore.Operation {
		return kvstore.Operation{Op: kvstore.Set, Key: []byte(key), Value: []byte(value)}
	}
	long := strings.Repeat("é", 200)
	cases := []struct {
		entry      raft.Entry
		text, json string
	}{
		{raft.Entry{}, "no-op", `"kind":"no-op"`},
		{
			raft.Entry{Kind: raft.EntryConfiguration, Data: twoMembers.Encode()},
			"config n1, n2 (learner); cluster version 9",
			`{"name":"n2","id":"n2.b","role":"learner","raftAddr":"b:1","httpAddr":"b:2"}],"version":9}`,
		},
		{raft.Entry{Kind: raft.EntryCommand, Data: kvstore.OpenSession()}, "open session", `"kind":"session"`},
		{
			raft.Entry{Kind: raft.EntryCommand, Data: []byte{0}},
			"unreadable command (malformed command: format 0)",
			`"kind":"unreadable","base64":"AA=="`,
		},
		{write(set("x", "")), `set x=""`, `"kind":"command","operations":[{"op":"set","key":"x","value":""}]`},
		{write(set("x", long)), "set x=" + strings.Repeat("é", shownRunes-1) + "…", long},
		{write(set(long, "1")), "set " + strings.Repeat("é", shownRunes-1) + "…=1", long},
		{write(set("a\n", "\x1b[2J")), `set "a\n"="\x1b[2J"`, `"key":"a\n","value":"\u001b[2J"`},
		{write(set("\xff", "\x9b\x00")), `set "\xff"=(binary, 2 B)`, `"keyBase64":"/w==","base64":"mwA="`},
		{
			write(kvstore.Operation{Op: kvstore.Del, Key: []byte("x"), Conditional: true, If: 7}),
			"del x (if index 7)",
			`{"op":"del","key":"x","if":7}`,
		},
		{
			write(kvstore.Operation{Op: kvstore.Check, Key: []byte("x"), Conditional: true}),
			"check x (if absent)",
			`{"op":"check","key":"x","if":0}`,
		},
		{write(kvstore.Operation{Op: kvstore.Set, Key: []byte("x"), TTL: 30}), `set x="" (ttl 30s)`, `"ttl":30`},
		{
			write(set("a", "1"), set("b", "2"), set("c", "3"), set("d", "4")),
			"set a=1; set b=2; set c=3; and 1 more",
			`"key":"d"`,
		},
		{
			command(kvstore.Command{
				Session: 3, Slot: 4, Seq: 5, Operations: []kvstore.Operation{set("x", "1")},
				Idempotency: kvstore.Idempotency{ID: kvstore.RequestID{0xab}, Window: 1},
			}),
			"set x=1", `"session":3,"slot":4,"seq":5,"requestId":"ab00`,
		},
	}
	for _, tc := range cases {
		decoded := decodeEntry(&tc.entry)
		const forTerminal = true
		assert.Equal(t, tc.text, decoded.describe(forTerminal))
		assert.Contains(t, string(api.JSON(decoded)), tc.json)
	}
}

func TestLogShowsTheValueOfANewOperation(t *testing.T) {
	added := kvstore.Operation{Op: 200, Key: []byte("x"), Value: []byte("5")}
	assert.Equal(t, "op 200 x=5", decodeOperation(added).describe(false))
}
