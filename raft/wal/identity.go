package wal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path"

	"dbdb/raft"
)

const (
	identityName    = "identity.json"
	identityTmpName = "identity.json.tmp"
	// identityFormat stands for all that an older dbdb would misunderstand in the directory,
	// commands included. Format 1 had commands with one operation.
	identityFormat = 2
	// versionedFormat is that of a directory whose log has a version of the cluster, and may have what
	// came with it: see raft.RaiseVersion. Until then, an older dbdb can open the directory.
	versionedFormat = 3
	// maxIdentityBytes bounds what is read: a real one has some 200 bytes.
	maxIdentityBytes = 64 << 10
)

// Identity is whose data a directory holds.
type Identity struct {
	Node     string `json:"node"`     // the operator's name for the node
	Instance string `json:"instance"` // 8 random hex digits; a wiped node gets new ones
	Cluster  string `json:"cluster"`  // the cluster's id, empty until the node belongs to one
	Founding bool   `json:"founding"` // this node started the cluster and may still have to write its first entry
}

// NodeID is the server's name in the protocol: node and instance.
func (i Identity) NodeID() raft.NodeID { return raft.NewNodeID(i.Node, i.Instance) }

// identityFile is what identity.json holds. The checksum is over the same bytes
// with an empty checksum.
type identityFile struct {
	Format uint64 `json:"format"`
	Identity
	Checksum string `json:"crc32c"`
}

func (i Identity) encode(format uint64) []byte {
	file := identityFile{Format: format, Identity: i}
	b, _ := json.MarshalIndent(file, "", "  ") // which never fails for strings and numbers
	file.Checksum = fmt.Sprintf("%08x", crc32.Checksum(b, castagnoli))
	b, _ = json.MarshalIndent(file, "", "  ")
	return append(b, '\n')
}

// readIdentity accepts only the bytes that encode writes, and returns their format. The error is
// fs.ErrNotExist if there is no identity.
func readIdentity(fsys FS, dir string) (i Identity, format uint64, err error) {
	name := path.Join(dir, identityName)
	b, _, err := readFile(fsys, name, 0, maxIdentityBytes, nil)
	if err != nil {
		return Identity{}, 0, err
	}
	var file identityFile
	err = json.Unmarshal(b, &file) // reads the format also where other fields have another type
	switch {
	case file.Format == 0:
		return Identity{}, 0, &CorruptError{name, 0, "this is not an identity file"}
	case file.Format > versionedFormat:
		return Identity{}, 0, &FormatError{name, file.Format}
	case err != nil:
		return Identity{}, 0, &CorruptError{name, 0, err.Error()}
	}
	if !bytes.Equal(file.Identity.encode(file.Format), b) {
		return Identity{}, 0, &CorruptError{name, 0, "invalid checksum or file format"}
	}
	return file.Identity, file.Format, nil
}

// writeIdentity replaces the identity atomically and durably.
func writeIdentity(fsys FS, dir string, i Identity, format uint64) error {
	return writeFile(fsys, dir, identityTmpName, identityName, func(f File) error {
		_, err := f.WriteAt(i.encode(format), 0)
		return err
	})
}
