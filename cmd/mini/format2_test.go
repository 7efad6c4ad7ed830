package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Release 1.13.0 wrote the file. node1 took a snapshot, and then set one key and deleted two.
func TestFormat2OpensWhole(t *testing.T) {
	file, err := loadFile(disk{files: realFiles{}, path: "testdata/format2.mini"})
	require.NoError(t, err)
	values := store{}
	values.restore(file.State.Log.Snapshot)
	for _, entry := range file.State.Log.Entries {
		values.apply(entry)
	}

	assert.Equal(t, 2, file.State.CurrentTerm)
	assert.Equal(t, "node1", file.State.VotedFor)
	assert.Equal(t, []Member{{ID: "node1", Addr: "localhost:2221", Incarnation: file.Incarnation}}, file.State.Log.members())
	assert.Equal(t, store{"kept": "in the snapshot", "später": "in the log"}, values)
}
