package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"

	"dbdb/raft"
)

// This file holds an in-memory disk for tests and examples.

// MemoryDisk implements Log and Snapshots in memory. Package wal implements them with files, which
// survive the process. The zero value is an empty disk.
type MemoryDisk struct {
	mu  sync.Mutex
	log raft.Restored
	// snapshots holds a file for each snapshot. A file consists of the raft.Snapshot as one line of
	// JSON, followed by the state.
	snapshots map[raft.Index][]byte
	// incoming holds the chunks of the leader's snapshot that have arrived so far.
	incoming []byte
}

// Restored returns the state that a server finds when it starts with this disk.
func (d *MemoryDisk) Restored() raft.Restored {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log
}

// SavedTerm returns the currentTerm of the newest Save, or 0 if there is none.
func (d *MemoryDisk) SavedTerm() raft.Term { return d.Restored().Term }

// Save implements Log.
func (d *MemoryDisk) Save(saves ...raft.Save) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range saves {
		hasLog := len(d.log.Entries) > 0 || d.log.Snapshot.Index > 0
		beginsLog := len(s.Entries) > 0 && s.Entries[0].Index == 1 && s.TruncateFrom == 0
		if hasLog && beginsLog {
			return errors.New("node: the disk already has a log: raft.Bootstrap belongs to the cluster's first start, and not to a restart")
		}
		d.log = d.log.After(s)
		maps.DeleteFunc(d.snapshots, func(i raft.Index, _ []byte) bool { return i < s.Snapshot.Index })
	}
	return nil
}

// MarkIdle implements Log.
func (d *MemoryDisk) MarkIdle() error { return nil }

// Write implements Snapshots.
func (d *MemoryDisk) Write(m raft.Snapshot, state io.WriterTo) error {
	var file bytes.Buffer
	if err := json.NewEncoder(&file).Encode(m); err != nil {
		return err
	}
	if _, err := state.WriteTo(&file); err != nil {
		return err
	}
	d.store(m.Index, file.Bytes())
	return nil
}

func (d *MemoryDisk) store(i raft.Index, file []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.snapshots == nil {
		d.snapshots = map[raft.Index][]byte{}
	}
	d.snapshots[i] = file
}

// Load implements Snapshots.
func (d *MemoryDisk) Load(m raft.Snapshot, load func(io.Reader) error) error {
	d.mu.Lock()
	file := d.snapshots[m.Index]
	d.mu.Unlock()
	_, err := loadFile(file, load)
	return err
}

func loadFile(file []byte, load func(io.Reader) error) (m raft.Snapshot, err error) {
	header, state, _ := bytes.Cut(file, []byte("\n"))
	if err := json.Unmarshal(header, &m); err != nil {
		return m, err
	}
	return m, load(bytes.NewReader(state))
}

// ReadAt implements Snapshots.
func (d *MemoryDisk) ReadAt(i raft.Index, _ raft.Term, offset uint64) ([]byte, uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	file := d.snapshots[i]
	size := uint64(len(file))
	if offset > size || size == 0 {
		return nil, 0, fmt.Errorf("snapshot %d has no offset %d", i, offset)
	}
	end := min(offset+raft.MaxChunkBytes, size)
	return file[offset:end], size, nil
}

// Receive implements Snapshots.
func (d *MemoryDisk) Receive(offset uint64, chunk []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if offset != 0 && offset != uint64(len(d.incoming)) {
		return fmt.Errorf("a chunk at %d follows %d bytes", offset, len(d.incoming))
	}
	d.incoming = append(d.incoming[:offset], chunk...)
	return nil
}

// Received implements Snapshots.
func (d *MemoryDisk) Received(load func(io.Reader) error) (raft.Snapshot, error) {
	d.mu.Lock()
	file := d.incoming
	d.incoming = nil
	d.mu.Unlock()
	m, err := loadFile(file, load)
	if err == nil {
		d.store(m.Index, file)
	}
	return m, err
}
