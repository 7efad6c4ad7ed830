package wal

import (
	"encoding/json"
	"errors"
	"io/fs"
	"math"
	"path"
)

// This file reads and writes forming.json, which exists only on the founder of a new cluster, while
// it waits for the other initial nodes.
//
// The list is not part of identity.json, because an older dbdb rejects an identity with an unknown
// field, but ignores an unknown file.

const (
	formingName    = "forming.json"
	formingTmpName = "forming.json.tmp"
)

// formingFile is the content of forming.json.
type formingFile struct {
	Cluster string   `json:"cluster"`
	Peers   []string `json:"peers"`
}

// SetAwaitedPeers durably records the addresses of the nodes that a new cluster waits for. The
// record counts only while the directory belongs to that cluster.
func (d *Dir) SetAwaitedPeers(cluster string, peers []string) error {
	if d.err != nil {
		return d.err
	}
	b, _ := json.Marshal(formingFile{cluster, peers}) // Marshaling cannot fail for strings.
	return writeFile(d.fsys, d.path, formingTmpName, formingName, func(f File) error {
		_, err := f.WriteAt(append(b, '\n'), 0)
		return err
	})
}

// AwaitedPeers returns what SetAwaitedPeers recorded for the directory's current cluster, or nil.
func (d *Dir) AwaitedPeers() ([]string, error) {
	name := path.Join(d.path, formingName)
	b, _, err := readFile(d.fsys, name, 0, math.MaxInt32, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var file formingFile
	err = json.Unmarshal(b, &file)
	if err != nil || file.Cluster == "" || len(file.Peers) == 0 {
		return nil, &CorruptError{name, 0, "this is not a list of peers"}
	}
	if file.Cluster != d.identity.Cluster {
		return nil, nil
	}
	return file.Peers, nil
}

// ClearAwaitedPeers durably removes the record, if there is one.
func (d *Dir) ClearAwaitedPeers() error {
	if d.err != nil {
		return d.err
	}
	if err := removeIfExists(d.fsys, path.Join(d.path, formingName)); err != nil {
		return err
	}
	return d.fsys.SyncDir(d.path)
}
