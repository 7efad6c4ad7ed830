package raft

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests give the decoders arbitrary bytes, as a corrupt WAL or a faulty peer could.

// FuzzDecodeEntry decodes any bytes as log entries, and checks that each accepted entry is valid and survives encoding
// and decoding. The entry must also take its data from the input.
func FuzzDecodeEntry(f *testing.F) {
	command := AppendEntry(nil, Entry{Index: 3, Term: 2, Kind: EntryCommand, Data: []byte("x")})
	f.Add(AppendEntry(command, Entry{Index: 1, Term: 1, Kind: EntryConfiguration, Data: members(3).Encode()}))
	f.Add(AppendEntry(nil, Entry{Index: MaxIndex, Term: MaxTerm, Kind: EntryNoop}))

	f.Fuzz(func(t *testing.T, data []byte) {
		for {
			entry, rest, err := DecodeEntry(data)
			if err != nil {
				return
			}

			require.NoError(t, entry.validate())
			require.LessOrEqual(t, entry.Index, MaxIndex)
			require.LessOrEqual(t, entry.Term, MaxTerm)

			consumed := data[:len(data)-len(rest)]
			require.True(t, bytes.HasSuffix(consumed, entry.Data), "the consumed bytes must end with the entry's data")
			require.True(t, bytes.HasSuffix(data, rest), "the input must end with the unconsumed bytes")

			// The new encoding may be shorter, because the input may contain padded varints.
			encoded := AppendEntry(nil, entry)
			require.LessOrEqual(t, len(encoded), len(consumed))

			decoded, leftover, err := DecodeEntry(encoded)
			require.NoError(t, err)
			require.Empty(t, leftover)
			require.Equal(t, entry, decoded)

			data = rest
		}
	})
}

// FuzzDecodeConfiguration decodes any bytes as a list of members, and checks that an accepted list is valid and can
// form a majority. The list must also survive a round trip through the encoder.
func FuzzDecodeConfiguration(f *testing.F) {
	f.Add(members(3).Encode())
	f.Add(members(1).with(n9).Encode())

	f.Fuzz(func(t *testing.T, data []byte) {
		config, err := DecodeConfiguration(data)
		if err != nil {
			require.Zero(t, config)
			return
		}

		require.LessOrEqual(t, len(config.Members), MaxMembers)
		previousID := nobody
		for _, m := range config.Members {
			require.True(t, validID(m.ID), "invalid ID %q", m.ID)
			require.Contains(t, []Role{Learner, Voter}, m.Role)
			require.Less(t, previousID, m.ID, "the IDs must be sorted and distinct")
			previousID = m.ID
		}

		decoded, err := DecodeConfiguration(config.Encode())
		require.NoError(t, err)
		require.Equal(t, config, decoded)

		allVoters := func(NodeID) bool { return true }
		asked := 0
		halfOfTheVoters := func(NodeID) bool {
			asked++
			return asked <= config.Voters()/2
		}
		require.True(t, config.majority(allVoters))
		require.False(t, config.majority(halfOfTheVoters), "half of %d voters must not be a majority", config.Voters())
	})
}
