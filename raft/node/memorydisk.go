package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"time"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// A disk and a network in memory, for tests and examples.

// MemoryDisk is a Log with its Snapshots. Package wal has the one that survives the process.
type MemoryDisk struct {
	mu        sync.Mutex
	log       raft.Restored
	snapshots map[raft.Index][]byte // the raft.Snapshot as a line of JSON, then the state
	incoming  []byte                // a snapshot whose chunks arrive
}

// Restored returns what a server that starts with this disk finds.
func (d *MemoryDisk) Restored() raft.Restored {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log
}

// Save implements Log.
func (d *MemoryDisk) Save(saves ...raft.Save) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range saves {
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
	head, state, _ := bytes.Cut(file, []byte("\n"))
	if err := json.Unmarshal(head, &m); err != nil {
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
	return file[offset:min(offset+raft.MaxChunkBytes, size)], size, nil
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

// Network connects the nodes of one process. Package rpc connects machines.
type Network struct {
	mu    sync.Mutex
	nodes map[raft.NodeID]*Node
}

// Connect lets a node call the others, and the others call it.
func (w *Network) Connect(n *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodes == nil {
		w.nodes = map[raft.NodeID]*Node{}
	}
	w.nodes[n.Status().ID] = n
}

// Disconnect makes all calls from and to a node fail, until Connect.
func (w *Network) Disconnect(n *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.nodes, n.Status().ID)
}

// Transport returns the Transport of one node.
func (w *Network) Transport(of raft.NodeID) replica.Transport { return link{w, of} }

type link struct {
	network *Network
	from    raft.NodeID
}

// replyTimeout ends the calls to a node that was closed: it never replies.
const replyTimeout = time.Second

func call[A, R any](l link, to raft.NodeID, handle func(*Node, A, func(R)), a A, done func(R, error)) {
	var none R
	l.network.mu.Lock()
	n := l.network.nodes[to]
	connected := n != nil && l.network.nodes[l.from] != nil
	l.network.mu.Unlock()
	if !connected {
		done(none, errors.New("node: not connected"))
		return
	}
	timeout := time.AfterFunc(replyTimeout, func() { done(none, errors.New("node: no reply")) })
	handle(n, a, func(reply R) {
		if timeout.Stop() {
			done(reply, nil)
		}
	})
}

func (l link) Configure(raft.Configuration) {}

func (l link) RequestVote(to raft.NodeID, a raft.RequestVoteArgs, done func(raft.RequestVoteReply, error)) {
	call(l, to, (*Node).RequestVote, a, done)
}

func (l link) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	call(l, to, (*Node).AppendEntries, a, done)
}

func (l link) ReadIndex(to raft.NodeID, a raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	call(l, to, (*Node).ReadIndex, a, done)
}

func (l link) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	call(l, to, (*Node).InstallSnapshot, a, done)
}

func (l link) TimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	call(l, to, (*Node).TimeoutNow, a, done)
}
