package replica_test

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file holds the server that FuzzAnyMessages drives.

// fuzzServer is a replica with a real WAL, real snapshot files and a real key-value store, on a simulated disk.
type fuzzServer struct {
	*replica.Replica
	t         *testing.T
	disk      *simdisk.Disk
	storage   *queuedStorage
	transport *fakeTransport
	store     *kvstore.Store
	// safetyPanic holds the message of the panic, if the core has detected a broken safety property.
	safetyPanic string
}

var fuzzMembers = raft.Configuration{Members: []raft.Member{
	{ID: "n1", Role: raft.Voter, RaftAddr: "localhost:1"},
	{ID: "n2", Role: raft.Voter},
	{ID: "n3", Role: raft.Voter},
}}

// newFuzzServer starts n1 with a log that holds only the configuration fuzzMembers.
func newFuzzServer(t *testing.T) *fuzzServer {
	s := &fuzzServer{t: t, disk: simdisk.New(seededRand())}
	dir := s.openDir()
	require.NoError(t, dir.Log().Save(raft.Bootstrap(fuzzMembers.Members...)))
	require.NoError(t, dir.Close())
	s.start()
	return s
}

func (s *fuzzServer) openDir() *wal.Dir {
	options := wal.Options{Node: "n1", SegmentBytes: 4096, Random: rand.NewChaCha8([32]byte{7})}
	dir, err := wal.Open(s.disk, "data", options)
	require.NoError(s.t, err)
	return dir
}

// start starts a new replica from the contents of the disk.
func (s *fuzzServer) start() {
	dir := s.openDir()
	s.storage = &queuedStorage{dir: dir}
	s.transport = &fakeTransport{}
	s.store = kvstore.New()

	restored := dir.Log().Restored()
	if restored.Snapshot.Index != 0 {
		err := dir.Snapshots().Load(restored.Snapshot, s.restoreStore)
		require.NoError(s.t, err)
	}

	// The wrapper hides the store's optional interfaces. With replica.Checker, a random command that seems
	// to need a newer version would stop the replica.
	machine := struct{ replica.StateMachine }{s.store}
	s.Replica = replica.New(replica.Config{
		Raft:          raft.Config{ID: "n1", Rand: seededRand(), ElectionTicks: electionTicks, TrailingBytes: 300},
		Disk:          s.storage,
		Snapshots:     s.storage,
		Transport:     s.transport,
		StateMachine:  machine,
		SnapshotBytes: 600, // Even a short script causes snapshots.
		Failed:        func(err error) { require.NoError(s.t, err, "the log refused a Save") },
	}, restored)
}

func (s *fuzzServer) restoreStore(state io.Reader) error {
	install, err := s.store.Restore(state)
	if err != nil {
		return err
	}
	install()
	return nil
}

// mustRestart crashes the server, and fails the test unless it starts again and runs for several election timeouts.
func (s *fuzzServer) mustRestart() {
	// A replica that has panicked cannot handle the callbacks of its disk.
	if s.safetyPanic == "" {
		s.syncDisk()
	}
	s.disk.Crash(simdisk.LoseUnsynced)

	s.start()
	for range 5 * electionTicks {
		s.Tick()
		s.flushAll()
		s.syncDisk()
	}
}

// flushAll ends the batch, and applies all committed entries.
func (s *fuzzServer) flushAll() {
	s.Flush()
	for s.Raft().MoreToApply() {
		s.Flush()
	}
}

// syncDisk runs the queued jobs of the storage until no job is left.
func (s *fuzzServer) syncDisk() {
	for len(s.storage.jobs) > 0 {
		for _, job := range takeAll(&s.storage.jobs) {
			job()
		}
		s.flushAll()
	}
}

// queuedStorage implements replica.Disk and replica.Snapshots. Each call only queues a job, so the script decides
// when the disk does its work.
type queuedStorage struct {
	dir  *wal.Dir
	jobs []func() // oldest first
}

func (q *queuedStorage) enqueue(job func()) { q.jobs = append(q.jobs, job) }

func (q *queuedStorage) Save(save raft.Save, done func(error)) {
	q.enqueue(func() { done(q.dir.Log().Save(save)) })
}

func (q *queuedStorage) Write(snapshot raft.Snapshot, state io.WriterTo, done func(error)) {
	q.enqueue(func() { done(q.dir.Snapshots().Write(snapshot, state)) })
}

func (q *queuedStorage) Read(index raft.Index, term raft.Term, offset uint64, done func([]byte, uint64, error)) {
	q.enqueue(func() { done(q.dir.Snapshots().ReadAt(index, term, offset)) })
}

func (q *queuedStorage) Receive(offset uint64, chunk []byte, done func(error)) {
	q.enqueue(func() { done(q.dir.Snapshots().Receive(offset, chunk)) })
}

func (q *queuedStorage) Received(restore func(io.Reader) (func(), error), done func(raft.Snapshot, func(), error)) {
	q.enqueue(func() {
		var install func()
		snapshot, err := q.dir.Snapshots().Received(func(state io.Reader) (err error) {
			install, err = restore(state)
			return err
		})
		done(snapshot, install, err)
	})
}
