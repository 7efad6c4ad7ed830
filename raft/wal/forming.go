package wal

import "path"

// This file reads and writes forming.json, which exists only on the founder of a new cluster, while
// it waits for the other initial nodes.

const formingName = "forming.json"

// formingFile is the content of forming.json.
type formingFile struct {
	Cluster string   `json:"cluster"`
	Peers   []string `json:"peers"`
}

// SetAwaitedPeers durably records the addresses of the nodes that a new cluster waits for. The
// record counts only while the directory belongs to that cluster.
func (d *Dir) SetAwaitedPeers(cluster string, peers []string) error {
	return d.writeOptional(formingName, formingFile{cluster, peers})
}

// AwaitedPeers returns what SetAwaitedPeers recorded for the directory's current cluster, or nil.
func (d *Dir) AwaitedPeers() ([]string, error) {
	file, found, err := d.readOptional[formingFile](formingName)
	if err != nil || !found {
		return nil, err
	}
	if file.Cluster == "" || len(file.Peers) == 0 {
		return nil, &CorruptError{path.Join(d.path, formingName), 0, "this is not a list of peers"}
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
