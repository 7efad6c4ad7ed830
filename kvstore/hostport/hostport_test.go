package hostport

import (
	"strings"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

// FuzzValidate validates any text as an address, and checks that every member could decode a configuration with an
// accepted address.
func FuzzValidate(f *testing.F) {
	f.Add("localhost:2221")
	f.Add("[::1%lo]:1")
	f.Add("localhost:" + strings.Repeat("0", 300) + "1")
	f.Fuzz(func(t *testing.T, addr string) {
		if Validate(addr) == nil {
			c := raft.Configuration{Members: []raft.Member{{ID: "n1", Role: raft.Voter, RaftAddr: addr, HTTPAddr: addr}}}
			_, err := raft.DecodeConfiguration(c.Encode())
			require.NoError(t, err)
		}
	})
}
