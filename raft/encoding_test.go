package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// These tests cover the binary encoding of entries and configurations, which the WAL and the network share.

// drawConfiguration generates a valid configuration.
func drawConfiguration(t *rapid.T) Configuration {
	const maxIDRunes, maxAddrRunes = 20, 30
	var config Configuration
	for range rapid.IntRange(1, 7).Draw(t, "members") {
		config = config.with(Member{
			ID:       NodeID(rapid.StringN(1, maxIDRunes, MaxNodeIDBytes).Draw(t, "id")),
			Role:     Role(rapid.IntRange(int(Learner), int(Voter)).Draw(t, "role")),
			RaftAddr: rapid.StringN(0, maxAddrRunes, MaxAddrBytes).Draw(t, "raft"),
			HTTPAddr: rapid.StringN(0, maxAddrRunes, MaxAddrBytes).Draw(t, "http"),
		})
	}
	return config.with(Member{ID: "voter", Role: Voter}) // A configuration needs at least one voter.
}

func TestConfigurationSurvivesEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		config := drawConfiguration(t)

		decoded, err := DecodeConfiguration(config.Encode())

		require.NoError(t, err)
		require.Equal(t, config, decoded)
	})
}

func TestConsecutiveEntriesSurviveEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		configEntry := Entry{Index: 1, Term: 1, Kind: EntryConfiguration, Data: drawConfiguration(t).Encode()}
		command := Entry{
			Index: Index(rapid.Uint64Range(1, uint64(MaxIndex)).Draw(t, "index")),
			Term:  Term(rapid.Uint64Range(1, uint64(MaxTerm)).Draw(t, "term")),
			Kind:  EntryCommand,
			Data:  rapid.SliceOfN(rapid.Byte(), 1, 300).Draw(t, "data"),
		}
		encoded := AppendEntry(nil, command)
		encoded = AppendEntry(encoded, configEntry)

		first, rest, err := DecodeEntry(encoded)
		require.NoError(t, err)
		require.Equal(t, command, first)

		second, rest, err := DecodeEntry(rest)
		require.NoError(t, err)
		require.Equal(t, configEntry, second)
		require.Empty(t, rest)
	})
}

func TestTruncatedConfigurationIsRejected(t *testing.T) {
	encoded := members(3).Encode()
	for length := range len(encoded) {
		_, err := DecodeConfiguration(encoded[:length])

		require.ErrorContains(t, err, "malformed message", "truncated to %d bytes", length)
	}
}

func TestTruncatedEntryIsRejected(t *testing.T) {
	// The index and the term need two bytes each, so some cuts fall inside a varint.
	encoded := AppendEntry(nil, Entry{Index: 300, Term: 200, Kind: EntryCommand, Data: []byte("data")})
	for length := range len(encoded) {
		_, _, err := DecodeEntry(encoded[:length])

		require.ErrorContains(t, err, "malformed message", "truncated to %d bytes", length)
	}
}

func TestDecodeEntryRejectsAnIndexBeyondMaxIndex(t *testing.T) {
	encoded := AppendEntry(nil, Entry{Index: MaxIndex + 1, Term: 1})

	_, _, err := DecodeEntry(encoded)

	require.ErrorContains(t, err, "malformed message")
}

func TestMalformedConfigurationIsRejected(t *testing.T) {
	encode := func(members ...Member) []byte { return Configuration{Members: members}.Encode() }
	tests := map[string][]byte{
		"no members":           encode(),
		"only a learner":       encode(n9),
		"member without an ID": encode(Member{Role: Voter}),
		"unsorted members":     encode(Member{ID: "b", Role: Voter}, Member{ID: "a", Role: Voter}),
		"duplicate member":     encode(Member{ID: "a", Role: Voter}, Member{ID: "a", Role: Voter}),
		"unknown role":         encode(Member{ID: "a", Role: Voter + 1}, Member{ID: "b", Role: Voter}),
		"trailing zero byte":   append(members(3).Encode(), 0),
		"huge member count":    {0xff, 0xff, 0xff, 0xff, 0x7f}, // This varint announces 2^35 - 1 members.
	}
	for name, encoded := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := DecodeConfiguration(encoded)

			require.ErrorContains(t, err, "malformed message")
		})
	}
}
