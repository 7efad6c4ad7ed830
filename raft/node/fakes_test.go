package node

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/raft"
)

// This file holds a state machine and a disk that a test can inspect, slow down and break.

// fakeMachine is a state machine that records its commands. Its snapshot has one line per command.
type fakeMachine struct {
	commands []string
	// If endlessSnapshots is set, writing or restoring a snapshot continues until the writer or the reader fails.
	endlessSnapshots atomic.Bool
}

// Apply returns the number of commands so far.
func (m *fakeMachine) Apply(_ raft.Index, command []byte) []byte {
	m.commands = append(m.commands, string(command))
	return fmt.Append(nil, len(m.commands))
}

func (m *fakeMachine) Snapshot() io.WriterTo {
	if m.endlessSnapshots.Load() {
		return endlessState{}
	}
	return bytes.NewBufferString(strings.Join(m.commands, "\n"))
}

func (m *fakeMachine) Restore(r io.Reader) (install func(), err error) {
	for m.endlessSnapshots.Load() {
		time.Sleep(time.Millisecond)
		// An empty read consumes nothing, but it fails once the node is stopping.
		if _, err := r.Read(nil); err != nil {
			return nil, err
		}
	}
	state, err := io.ReadAll(r)
	install = func() { m.commands = strings.Split(string(state), "\n") }
	return install, err
}

// endlessState writes one byte per millisecond until the writer fails.
type endlessState struct{}

func (endlessState) WriteTo(w io.Writer) (int64, error) {
	for {
		time.Sleep(time.Millisecond)
		if _, err := w.Write([]byte("x")); err != nil {
			return 0, err
		}
	}
}

// fakeDisk is a MemoryDisk that counts its calls, and can delay or fail them.
type fakeDisk struct {
	MemoryDisk
	// receiveTime is the duration of each Receive. It must be set before the node starts.
	receiveTime time.Duration

	saveCalls     atomic.Int64
	markIdleCalls atomic.Int64
	receiveCalls  atomic.Int64

	mu       sync.Mutex // guards the fields below
	saveTime time.Duration
	logErr   error
}

// setSaveTime sets the duration of each later Save.
func (d *fakeDisk) setSaveTime(saveTime time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.saveTime = saveTime
}

// failWith makes each later Save and MarkIdle return err.
func (d *fakeDisk) failWith(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logErr = err
}

func (d *fakeDisk) Save(saves ...raft.Save) error {
	d.saveCalls.Add(1)
	d.mu.Lock()
	saveTime := d.saveTime
	err := d.logErr
	d.mu.Unlock()

	time.Sleep(saveTime)
	if err != nil {
		return err
	}
	return d.MemoryDisk.Save(saves...)
}

func (d *fakeDisk) MarkIdle() error {
	d.markIdleCalls.Add(1)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.logErr
}

// ReadAt shortens each chunk, so that even a small snapshot needs several chunks.
func (d *fakeDisk) ReadAt(index raft.Index, term raft.Term, offset uint64) ([]byte, uint64, error) {
	const maxChunkBytes = 100
	chunk, size, err := d.MemoryDisk.ReadAt(index, term, offset)
	return chunk[:min(maxChunkBytes, len(chunk))], size, err
}

func (d *fakeDisk) Receive(offset uint64, chunk []byte) error {
	d.receiveCalls.Add(1)
	time.Sleep(d.receiveTime)
	return d.MemoryDisk.Receive(offset, chunk)
}
