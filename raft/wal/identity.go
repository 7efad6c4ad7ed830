package wal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path"

	"dbdb/raft"
)

// This file reads and writes identity.json, which says which node and cluster a data directory
// belongs to.

const (
	identityName    = "identity.json"
	identityTmpName = "identity.json.tmp"
	// maxIdentityBytes limits how much of the file is read. A real file has about 200 bytes.
	maxIdentityBytes = 64 << 10
)

// directoryFormat is the format number that this release writes to identity.json. The number covers
// the whole data directory, and a release rejects a number above its own. Formats 1 and 2 allow only
// a part of what format 3 allows, so they are read in the same way.
const directoryFormat = 3

// Identity says whose data a directory holds.
type Identity struct {
	// Node is the operator's name for the node.
	Node string `json:"node"`
	// Instance is 8 random hex digits. A node whose data was wiped gets a new Instance.
	Instance string `json:"instance"`
	// Cluster is the cluster's ID. It is empty until the node belongs to a cluster.
	Cluster string `json:"cluster"`
	// Founding is set if this node started the cluster, and may still have to write the cluster's
	// first entry.
	Founding bool `json:"founding"`
}

// NodeID returns the server's ID in the Raft protocol, which combines Node and Instance. Use it as
// raft.Config.ID only if the cluster's configuration lists the server under this ID.
func (i Identity) NodeID() raft.NodeID { return raft.NewNodeID(i.Node, i.Instance) }

// identityFile is the content of identity.json.
type identityFile struct {
	Format uint64 `json:"format"`
	Identity
	// Checksum is computed over the encoding of this struct with an empty Checksum.
	Checksum string `json:"crc32c"`
}

func (i Identity) encode(format uint64) []byte {
	file := identityFile{Format: format, Identity: i}
	b, _ := json.MarshalIndent(file, "", "  ") // Marshaling cannot fail for these field types.
	file.Checksum = fmt.Sprintf("%08x", crc32.Checksum(b, castagnoli))
	b, _ = json.MarshalIndent(file, "", "  ")
	return append(b, '\n')
}

// readIdentity returns a directory's identity. The file must match the output of encode byte for
// byte. The error is fs.ErrNotExist if the file is missing.
func readIdentity(fsys FS, dir string) (Identity, error) {
	name := path.Join(dir, identityName)
	b, _, err := readFile(fsys, name, 0, maxIdentityBytes, nil)
	if err != nil {
		return Identity{}, err
	}
	// The format is checked before the error, because a newer format may change the types of other
	// fields. Unmarshal then fails, but still fills in Format.
	var file identityFile
	err = json.Unmarshal(b, &file)
	switch {
	case file.Format == 0:
		return Identity{}, &CorruptError{name, 0, "this is not an identity file"}
	case file.Format > directoryFormat:
		return Identity{}, &FormatError{name, file.Format}
	case err != nil:
		return Identity{}, &CorruptError{name, 0, err.Error()}
	}
	if !bytes.Equal(file.Identity.encode(file.Format), b) {
		return Identity{}, &CorruptError{name, 0, "invalid checksum or file format"}
	}
	return file.Identity, nil
}

// writeIdentity replaces identity.json atomically and durably.
func writeIdentity(fsys FS, dir string, i Identity) error {
	return writeFile(fsys, dir, identityTmpName, identityName, func(f File) error {
		_, err := f.WriteAt(i.encode(directoryFormat), 0)
		return err
	})
}
