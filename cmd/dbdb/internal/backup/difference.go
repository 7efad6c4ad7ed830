package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// This file reads the lines of dbdb diff. Such a line has a key as it is in a backup, and as diff saw it in a cluster:
//
//	{"key":"a","backup":{"value":"1","index":8},"current":{"value":"2","index":12},"cluster":"3f2a61d0"}
//	{"key":"b","backup":{"value":"1","index":9},"current":null,"cluster":"3f2a61d0"}
//
// The line has no value at its top level, so that no reader can take it for a record, and store it unconditionally.

// Condition is the state in which dbdb diff saw a key.
type Condition struct {
	Cluster string
	Index   uint64 // 0 if the key did not exist
}

// difference has the fields of a line of dbdb diff. They stay undecoded at first, so that another line that uses
// one of these names is rejected for its unknown field, and not as a damaged line of dbdb diff.
type difference struct {
	Backup  json.RawMessage
	Current json.RawMessage
	Cluster json.RawMessage
}

func (d difference) isPresent() bool {
	return bytes.HasPrefix(d.Backup, []byte("{")) && d.Cluster != nil
}

// addTo gives a line the backup's value, and the condition on which that value may be stored.
func (d difference) addTo(l *Line) error {
	if l.Raw.hasValue() {
		return fmt.Errorf(`line %d comes from dbdb diff, so its value belongs inside "backup"`, l.Number)
	}
	var wanted RawEntry
	var current struct{ Index looseNumber }
	var cluster string
	isValid := json.Unmarshal(d.Backup, &wanted) == nil &&
		json.Unmarshal(d.Current, &current) == nil &&
		json.Unmarshal(d.Cluster, &cluster) == nil
	if !isValid {
		return fmt.Errorf(`line %d comes from dbdb diff, but its "current" or "cluster" is missing or damaged`, l.Number)
	}
	l.Raw.Value, l.Raw.Base64 = wanted.Value, wanted.Base64
	l.Condition = &Condition{Cluster: cluster, Index: uint64(current.Index)}
	return nil
}
