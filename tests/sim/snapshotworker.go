package sim

import (
	"bytes"
	"io"

	"dbdb/raft"
)

// This file gives a simulated server its snapshot files. It runs the real code that writes, reads and
// receives them, and checks the results. Each call becomes a job (jobqueue.go), so that the server's
// other events and faults can happen in the middle of the call.

// snapshotWorker implements replica.Snapshots, as package raft/node does. Its three job queues run
// concurrently with each other and with the WAL.
type snapshotWorker struct {
	n        *node
	own      jobQueue // writes the snapshots that the server takes itself
	incoming jobQueue // stores the chunks that a leader sends
	outgoing jobQueue // reads chunks to send to followers

	chunkSource snapshotSource // origin of the latest chunk, which the transport sets
	fileSource  snapshotSource // origin of the file that is being received
}

// snapshotSource identifies a snapshot transfer by the leader, its term and the snapshot's last index.
type snapshotSource struct {
	term  raft.Term
	from  raft.NodeID
	index raft.Index
}

func newSnapshotWorker(n *node) *snapshotWorker {
	return &snapshotWorker{n: n, own: jobQueue{n: n}, incoming: jobQueue{n: n}, outgoing: jobQueue{n: n}}
}

func (s *snapshotWorker) queues() []*jobQueue { return []*jobQueue{&s.own, &s.incoming, &s.outgoing} }

// stopJobs stops the coroutines of all three queues.
func (s *snapshotWorker) stopJobs() {
	for _, q := range s.queues() {
		if q.abandon != nil {
			q.abandon()
		}
	}
}

// Write implements replica.Snapshots. The file is written later, while more commands are applied.
// Write checks that the file still gets the state from the time of the call.
func (s *snapshotWorker) Write(m raft.Snapshot, state io.WriterTo, done func(error)) {
	n := s.n
	n.w.checker.checkStep(n) // The checker may not have seen the server's latest commit yet.
	n.w.audit.auditSnapshot(n, m)
	n.w.checker.checkSnapshot(n, m)
	n.w.checker.checkState(n, m.Index)
	n.w.checker.checkRemovedServerRemembers(n)
	n.w.audit.endAttempt()
	var requested, written bytes.Buffer
	_, err := state.WriteTo(&requested)
	if err != nil {
		fail(snapshotState, "a state cannot be written to memory: %v", err)
	}
	s.own.put(job{
		run: func() { err = n.dir.Snapshots().Write(m, tee{state, &written}) },
		done: func() {
			s.checkWritten(m, requested.Bytes(), written.Bytes(), err)
			done(err)
		},
	})
}

// checkWritten traces and checks the outcome of a Write. requested is the state at the time of the
// call, and written is the state that went into the file.
func (s *snapshotWorker) checkWritten(m raft.Snapshot, requested, written []byte, err error) {
	n := s.n
	n.w.traceDetail("has written a snapshot through", n, uint64(m.Index))
	if n.w.isScripted() {
		n.w.stage.report(Saved, n, "has written a snapshot through %s", indexAtTerm(m.Index, m.Term))
	}
	switch {
	case err != nil && !isDiskError(err):
		fail(snapshotState, "%v cannot write a snapshot to a good disk: %v", n, err)
	case err != nil:
		n.w.marks.hit(markSnapshotFailed)
	case !bytes.Equal(requested, written):
		// Later commands have leaked into the snapshot (see dragonboat commit 7d5dc73).
		fail(snapshotState, "%v writes a snapshot through %d that is not the state at that index", n, m.Index)
	case n.replica.Raft().Snapshot().Index >= m.Index:
		n.w.marks.hit(markOwnSnapshotObsolete) // The server has installed a leader's snapshot meanwhile.
	}
}

// tee wraps a state machine's snapshot, and keeps a copy of the bytes that the snapshot writes.
type tee struct {
	io.WriterTo
	copy io.Writer
}

// WriteTo implements io.WriterTo.
func (t tee) WriteTo(w io.Writer) (int64, error) {
	return t.WriterTo.WriteTo(io.MultiWriter(w, t.copy))
}

// Read implements replica.Snapshots. It corrupts some chunks, which the receiver must detect.
func (s *snapshotWorker) Read(index raft.Index, term raft.Term, offset uint64, done func([]byte, uint64, error)) {
	var chunk []byte
	var size uint64
	var err error
	w := s.n.w
	s.outgoing.put(job{
		run: func() {
			chunk, size, err = s.n.dir.Snapshots().ReadAt(index, term, offset)
			chunk = chunk[:min(len(chunk), w.profile.chunkBytes)]
		},
		done: func() {
			hasData := err == nil && len(chunk) > 0
			if hasData && !w.faultsEnded && w.rand.perMille(w.profile.badChunkShare) {
				at := w.rand.IntN(len(chunk))
				chunk[at] ^= w.rand.bitMask()
			}
			done(chunk, size, err)
		},
	})
}

// Receive implements replica.Snapshots. It stores one chunk of a leader's snapshot.
func (s *snapshotWorker) Receive(offset uint64, chunk []byte, done func(error)) {
	if offset > 0 {
		s.n.w.marks.hit(markLaterChunk)
	}
	s.trackSource(offset)
	var err error
	s.incoming.put(job{
		run:  func() { err = s.n.dir.Snapshots().Receive(offset, chunk) },
		done: func() { done(err) },
	})
}

// trackSource checks that all chunks of a file, from offset 0 on, come from the same leader
// (Figure 13, rules 2 and 3). Two leaders' files may differ even if they hold the same state. The
// chunk at offset 0 begins a new file, so its source is recorded.
func (s *snapshotWorker) trackSource(offset uint64) {
	if offset == 0 {
		s.fileSource = s.chunkSource
	}
	if s.chunkSource != s.fileSource {
		fail(installRules23, "%v stores a chunk of %v behind those of %v", s.n, s.chunkSource, s.fileSource)
	}
}

// Received implements replica.Snapshots. After the last chunk, it verifies the file and passes its
// state to restore. A corrupted chunk makes the job end with an error, which the replica must handle.
func (s *snapshotWorker) Received(
	restore func(io.Reader) (install func(), err error),
	done func(m raft.Snapshot, install func(), err error),
) {
	n := s.n
	var m raft.Snapshot
	var install func()
	var err error
	s.incoming.put(job{
		run: func() {
			m, err = n.dir.Snapshots().Received(func(state io.Reader) (err error) {
				install, err = restore(state)
				return err
			})
		},
		done: func() {
			n.w.traceDetail("has received a snapshot through", n, uint64(m.Index))
			if err != nil {
				n.w.marks.hit(markSnapshotRejected)
			}
			done(m, install, err)
		},
	})
}
