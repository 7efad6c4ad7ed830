package replay

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

func TestConfigurationPrefersLogToSnapshot(t *testing.T) {
	configuration := func(name string) raft.Configuration {
		return raft.Configuration{Members: []raft.Member{{ID: raft.NodeID(name), Role: raft.Voter}}}
	}
	entry := func(i raft.Index, name string) raft.Entry {
		return raft.Entry{Index: i, Term: 1, Kind: raft.EntryConfiguration, Data: configuration(name).Encode()}
	}
	snapshot := raft.Snapshot{Index: 7, Term: 1, Configuration: configuration("a")}
	withChanges := []raft.Entry{entry(8, "b"), entry(9, "c"), {Index: 10, Term: 1}}
	withoutChanges := []raft.Entry{{Index: 8, Term: 1}}

	fromLog := Configuration(raft.Restored{Snapshot: snapshot, Entries: withChanges})
	fromSnapshot := Configuration(raft.Restored{Snapshot: snapshot, Entries: withoutChanges})
	fromNothing := Configuration(raft.Restored{})

	assert.Equal(t, configuration("c"), fromLog)
	assert.Equal(t, configuration("a"), fromSnapshot)
	assert.Empty(t, fromNothing.Members)
}
