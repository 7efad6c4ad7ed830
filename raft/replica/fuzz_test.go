package replica_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
	"dbdb/raft/wal"
	"dbdb/rpc"
	"dbdb/tests/simdisk"
	"dbdb/tests/testkit"
)

// FuzzAnyMessages gives a replica any sequence of encoded messages, ticks and clients'
// requests. It has a real log, real snapshot files and a real store, on a simulated disk.
//
// Whatever indexes, terms and lengths a message has, the decoders refuse it or the replica
// handles it. The log must accept every Save: an error would stop the server, again after
// each restart. A replica may panic only if another server breaks a safety property, for
// example as the second leader of a term; see brokenProperty. After every script, and after
// such a panic, the server must be able to restart.
func FuzzAnyMessages(f *testing.F) {
	for _, s := range validScripts(f) {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, script []byte) {
		s := newFuzzServer(t)
		s.play(script)
		s.restart()
	})
}

// The steps of a script. An argument is a length of two bytes, and that many bytes.
const (
	stepTicks  = iota // argument: how many, in one byte
	stepDisk          // the disk finishes all pending work
	stepClient        // argument: a byte for the request, then the name of a server
	stepFail          // all calls in flight fail

	// Requests of another server; the argument is the message.
	stepRequestVote
	stepAppendEntries
	stepInstallSnapshot
	stepTimeoutNow
	stepReadIndex

	// Replies to the oldest call of a kind; the argument is the message.
	stepRequestVoteReply
	stepAppendEntriesReply
	stepInstallSnapshotReply
	stepTimeoutNowReply
	stepReadIndexReply
	steps
)

const maxSteps = 300

// fuzzServer is n1 of three voters. Its log ends at 1@1.
type fuzzServer struct {
	*replica.Replica
	t        *testing.T
	disk     *simdisk.Disk
	dir      *wal.Dir
	pending  []func() // the disk's work, oldest first
	calls    transport
	store    *kvstore.Store
	panicked any // the value, or nil
}

var fuzzMembers = raft.Configuration{Members: []raft.Member{
	{ID: "n1", Role: raft.Voter, RaftAddr: "localhost:1"}, {ID: "n2", Role: raft.Voter}, {ID: "n3", Role: raft.Voter},
}}

func newFuzzServer(t *testing.T) *fuzzServer {
	w := &fuzzServer{t: t, disk: simdisk.New(rand.New(rand.NewPCG(1, 2)))}
	w.open()
	require.NoError(t, w.dir.Log().Save(raft.Bootstrap(fuzzMembers.Members...)))
	require.NoError(t, w.dir.Close())
	w.open()
	w.start()
	return w
}

func (w *fuzzServer) open() {
	var err error
	options := wal.Options{Node: "n1", SegmentBytes: 4096, Random: rand.NewChaCha8([32]byte{7})}
	w.dir, err = wal.Open(w.disk, "data", options)
	require.NoError(w.t, err)
}

// start starts a replica with what the disk holds.
func (w *fuzzServer) start() {
	restored := w.dir.Log().Restored()
	w.store = kvstore.New()
	if m := restored.Snapshot; m.Index != 0 {
		require.NoError(w.t, w.dir.Snapshots().Load(m, func(r io.Reader) error {
			install, err := w.store.Restore(r)
			if err == nil {
				install()
			}
			return err
		}))
	}
	w.Replica = replica.New(replica.Config{
		Raft: raft.Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 2)), ElectionTicks: electionTicks, TrailingBytes: 300},
		Disk: w, Snapshots: fuzzSnapshots{w}, Transport: &w.calls, SnapshotBytes: 600,
		StateMachine: struct{ replica.StateMachine }{w.store}, // not a Checker: a newer command would end the script
		Failed:       func(err error) { require.NoError(w.t, err, "the log refused a Save") },
	}, restored)
}

// restart crashes the server and starts it again, for 100 ticks.
func (w *fuzzServer) restart() {
	if w.panicked == nil {
		w.finishDisk()
	}
	w.disk.Crash(simdisk.LoseUnsynced)
	w.open()
	w.calls, w.pending = transport{}, nil
	w.start()
	for range 100 {
		w.Tick()
		w.flush()
		w.finishDisk()
	}
}

func (w *fuzzServer) flush() {
	for w.Flush(); w.Raft().MoreToApply(); {
		w.Flush()
	}
}

func (w *fuzzServer) finishDisk() {
	for len(w.pending) > 0 {
		pending := w.pending
		w.pending = nil
		for _, work := range pending {
			work()
		}
		w.flush()
	}
}

// play carries out a script up to its first incomplete step.
func (w *fuzzServer) play(script []byte) {
	defer func() {
		if p := recover(); p != nil {
			w.panicked = p
			if !brokenProperty(p) {
				panic(p)
			}
		}
	}()
	for n := 0; len(script) > 0 && n < maxSteps; n++ {
		var arg []byte
		step := script[0] % steps
		script = script[1:]
		if step != stepDisk && step != stepFail {
			if len(script) < 2 {
				return
			}
			length := min(int(binary.BigEndian.Uint16(script)), len(script)-2)
			arg, script = script[2:2+length:2+length], script[2+length:]
		}
		w.step(step, arg)
		w.flush()
	}
}

// brokenProperty reports whether the core panicked because another server broke a safety
// property.
func brokenProperty(p any) bool {
	text := fmt.Sprint(p)
	return strings.HasPrefix(text, "raft: Election Safety: ") || strings.HasPrefix(text, "raft: State Machine Safety: ")
}

func (w *fuzzServer) step(step byte, arg []byte) {
	switch step {
	case stepTicks:
		for range first(arg) % 64 {
			w.Tick()
			w.flush()
		}
	case stepDisk:
		w.finishDisk()
	case stepClient:
		w.client(arg)
	case stepFail:
		w.fail()
	case stepRequestVote, stepAppendEntries, stepInstallSnapshot, stepTimeoutNow, stepReadIndex:
		w.request(step, arg)
	default:
		w.reply(step, arg)
	}
}

func first(b []byte) byte {
	if len(b) == 0 {
		return 0
	}
	return b[0]
}

func (w *fuzzServer) client(arg []byte) {
	id := raft.NodeID("n2")
	if len(arg) > 1 {
		id = raft.NodeID(arg[1:min(len(arg), raft.MaxNodeIDBytes)])
	}
	switch first(arg) % 5 {
	case 0:
		w.Propose(arg[min(1, len(arg)):], func(replica.Result, error) {})
	case 1:
		w.Read(func(error) {})
	case 2:
		w.AddLearner(raft.Member{ID: id}, func(error) {})
	case 3:
		w.RemoveServer(id, func(error) {})
	case 4:
		w.TransferLeadership(id, func(error) {})
	}
}

// request delivers a message that decodes. The transport refuses a server that uses n1's ID.
func (w *fuzzServer) request(step byte, arg []byte) {
	switch step {
	case stepRequestVote:
		if a, err := rpc.DecodeRequestVoteArgs(arg); err == nil && a.CandidateID != "n1" {
			w.RequestVote(a, func(raft.RequestVoteReply) {})
		}
	case stepAppendEntries:
		if a, err := rpc.DecodeAppendEntriesArgs(arg); err == nil && a.LeaderID != "n1" {
			w.AppendEntries(a, func(raft.AppendEntriesReply) {})
		}
	case stepInstallSnapshot:
		if a, err := rpc.DecodeInstallSnapshotArgs(arg); err == nil && a.LeaderID != "n1" {
			w.InstallSnapshot(a, func(raft.InstallSnapshotReply) {})
		}
	case stepTimeoutNow:
		if a, err := rpc.DecodeTimeoutNowArgs(arg); err == nil && a.LeaderID != "n1" {
			w.TimeoutNow(a, func(raft.TimeoutNowReply) {})
		}
	case stepReadIndex:
		if a, err := rpc.DecodeReadIndexArgs(arg); err == nil && a.From != "n1" {
			w.ReadIndex(a, func(raft.ReadIndexReply) {})
		}
	}
}

// reply answers the oldest call of a kind, if the reply decodes.
func (w *fuzzServer) reply(step byte, arg []byte) {
	c := &w.calls
	switch step {
	case stepRequestVoteReply:
		if r, err := rpc.DecodeRequestVoteReply(arg); err == nil && len(c.votes) > 0 {
			oldest(&c.votes)(r, nil)
		}
	case stepAppendEntriesReply:
		if r, err := rpc.DecodeAppendEntriesReply(arg); err == nil && len(c.appends) > 0 {
			oldest(&c.appends).done(r, nil)
		}
	case stepInstallSnapshotReply:
		if r, err := rpc.DecodeInstallSnapshotReply(arg); err == nil && len(c.chunks) > 0 {
			oldest(&c.chunks).done(r, nil)
		}
	case stepTimeoutNowReply:
		if r, err := rpc.DecodeTimeoutNowReply(arg); err == nil && len(c.timeouts) > 0 {
			oldest(&c.timeouts).done(r, nil)
		}
	case stepReadIndexReply:
		if r, err := rpc.DecodeReadIndexReply(arg); err == nil && len(c.reads) > 0 {
			oldest(&c.reads)(r, nil)
		}
	}
}

// oldest takes the first element of a queue.
func oldest[E any](queue *[]E) E {
	e := (*queue)[0]
	*queue = (*queue)[1:]
	return e
}

// fail ends all calls in flight.
func (w *fuzzServer) fail() {
	lost := errors.New("no reply")
	c := w.calls
	w.calls = transport{}
	for _, done := range c.votes {
		done(raft.RequestVoteReply{}, lost)
	}
	for _, call := range c.appends {
		call.done(raft.AppendEntriesReply{}, lost)
	}
	for _, call := range c.chunks {
		call.done(raft.InstallSnapshotReply{}, lost)
	}
	for _, call := range c.timeouts {
		call.done(raft.TimeoutNowReply{}, lost)
	}
	for _, done := range c.reads {
		done(raft.ReadIndexReply{}, lost)
	}
}

func (w *fuzzServer) later(work func()) { w.pending = append(w.pending, work) }

// Save implements replica.Disk.
func (w *fuzzServer) Save(s raft.Save, done func(error)) {
	w.later(func() { done(w.dir.Log().Save(s)) })
}

// fuzzSnapshots is replica.Snapshots on the same disk.
type fuzzSnapshots struct{ w *fuzzServer }

func (f fuzzSnapshots) Write(m raft.Snapshot, state io.WriterTo, done func(error)) {
	f.w.later(func() { done(f.w.dir.Snapshots().Write(m, state)) })
}

func (f fuzzSnapshots) Read(index raft.Index, term raft.Term, offset uint64, done func([]byte, uint64, error)) {
	f.w.later(func() { done(f.w.dir.Snapshots().ReadAt(index, term, offset)) })
}

func (f fuzzSnapshots) Receive(offset uint64, chunk []byte, done func(error)) {
	f.w.later(func() { done(f.w.dir.Snapshots().Receive(offset, chunk)) })
}

func (f fuzzSnapshots) Received(restore func(io.Reader) (func(), error), done func(raft.Snapshot, func(), error)) {
	f.w.later(func() {
		var install func()
		m, err := f.w.dir.Snapshots().Received(func(r io.Reader) (err error) {
			install, err = restore(r)
			return err
		})
		done(m, install, err)
	})
}

// script builds a script.
type script struct{ bytes.Buffer }

func (s *script) add(step byte, arg []byte) {
	s.WriteByte(step)
	s.Write(binary.BigEndian.AppendUint16(nil, uint16(len(arg))))
	s.Write(arg)
}

func (s *script) sync() { s.WriteByte(stepDisk) }

func (s *script) appendEntries(a raft.AppendEntriesArgs) {
	s.add(stepAppendEntries, rpc.EncodeAppendEntriesArgs(nil, a))
	s.sync()
}

// elect makes n1 the leader in term 2.
func (s *script) elect() {
	s.add(stepTicks, []byte{2 * electionTicks})
	s.add(stepRequestVoteReply, rpc.EncodeRequestVoteReply(nil, raft.RequestVoteReply{Term: 1, VoteGranted: true}))
	s.WriteByte(stepFail) // the other pre-vote
	s.sync()
	s.add(stepRequestVoteReply, rpc.EncodeRequestVoteReply(nil, raft.RequestVoteReply{Term: 2, VoteGranted: true}))
	s.sync()
}

// matched has the oldest AppendEntries accepted: with n1, that is a majority.
func (s *script) matched(times int) {
	for range times {
		s.add(stepAppendEntriesReply, rpc.EncodeAppendEntriesReply(nil, raft.AppendEntriesReply{Term: 2, Success: true}))
	}
}

// install delivers a snapshot in two chunks.
func (s *script) install(file []byte, a raft.InstallSnapshotArgs) {
	a.Size = uint64(len(file))
	for _, chunk := range [][]byte{file[:300], file[300:]} {
		a.Data, a.Done = chunk, a.Offset+uint64(len(chunk)) == a.Size
		s.add(stepInstallSnapshot, rpc.EncodeInstallSnapshotArgs(nil, a))
		s.sync()
		a.Offset += uint64(len(chunk))
	}
}

// validScripts are seeds for the fuzzer: a follower, a leader, and a follower that receives a
// snapshot, with the messages of correct servers.
func validScripts(f testing.TB) [][]byte {
	set := func(key string) []byte {
		cmd, err := kvstore.Encode(kvstore.Command{Operations: []kvstore.Operation{{Op: kvstore.Set, Key: []byte(key), Value: []byte("1")}}})
		require.NoError(f, err)
		return cmd
	}
	var follower, leader, snapshot script
	follower.add(stepRequestVote, rpc.EncodeRequestVoteArgs(nil, raft.RequestVoteArgs{Term: 2, CandidateID: "n2", LastLogIndex: 1, LastLogTerm: 1}))
	follower.appendEntries(entries(2, 1, 1, string(set("x")), string(set("y"))))
	commit := entries(2, 3, 2)
	commit.LeaderCommit = 3
	follower.appendEntries(commit)
	follower.appendEntries(entries(3, 3, 2, string(set("z"))))
	follower.appendEntries(entries(4, 3, 2, string(set("other"))))
	follower.add(stepClient, []byte{1})
	follower.add(stepReadIndexReply, rpc.EncodeReadIndexReply(nil, raft.ReadIndexReply{Success: true, Index: 3}))
	follower.add(stepTimeoutNow, rpc.EncodeTimeoutNowArgs(nil, raft.TimeoutNowArgs{Term: 4, LeaderID: "n2"}))

	leader.elect()
	for range 4 {
		leader.add(stepClient, append([]byte{0}, set("a key of some bytes")...))
	}
	leader.matched(8)
	leader.add(stepReadIndex, rpc.EncodeReadIndexArgs(nil, raft.ReadIndexArgs{From: "n3"}))
	leader.add(stepClient, []byte("\x02n4"))
	leader.add(stepClient, []byte("\x03n3"))
	leader.add(stepTicks, []byte{10})
	leader.sync()
	leader.matched(8)
	leader.add(stepClient, []byte("\x04n2"))
	leader.matched(4)

	snapshot.install(snapshotFile(f, 9, 2), raft.InstallSnapshotArgs{Term: 3, LeaderID: "n2", LastIncludedIndex: 9, LastIncludedTerm: 2})
	snapshot.appendEntries(entries(3, 9, 2, string(set("after"))))
	return [][]byte{follower.Bytes(), leader.Bytes(), snapshot.Bytes()}
}

func TestValidScriptsReachTheirEnd(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	var servers []*fuzzServer
	for _, s := range validScripts(t) {
		w := newFuzzServer(t)
		w.play(s)
		require.Nil(t, w.panicked)
		servers = append(servers, w)
	}
	follower, leader, snapshot := servers[0].Raft(), servers[1].Raft(), servers[2].Raft()
	require.Equal(t, []any{raft.Candidate, raft.Term(5), raft.Index(3)}, []any{follower.State(), follower.Term(), follower.Status().CommitIndex})
	require.Equal(t, 2, servers[0].store.Len())
	require.Equal(t, raft.Leader, leader.State())
	require.Equal(t, []raft.Index{6, 7, 8}, []raft.Index{leader.Snapshot().Index, leader.Status().CommitIndex, leader.ConfigurationIndex()})
	require.Equal(t, raft.Index(9), snapshot.Snapshot().Index)
	require.Equal(t, raft.Index(10), snapshot.Status().LastIndex)
}

// snapshotFile is the snapshot of an empty store, as another server sends it.
func snapshotFile(f testing.TB, index raft.Index, term raft.Term) []byte {
	d, err := wal.Open(simdisk.New(rand.New(rand.NewPCG(1, 2))), "data", wal.Options{Node: "n2", SegmentBytes: 4096})
	require.NoError(f, err)
	m := raft.Snapshot{Index: index, Term: term, ConfigurationIndex: 1, Configuration: fuzzMembers}
	require.NoError(f, d.Snapshots().Write(m, kvstore.New().Snapshot()))
	require.NoError(f, d.Log().Save(raft.Save{Seq: 1, Term: term, Snapshot: m}))
	file, _, err := d.Snapshots().ReadAt(index, term, 0)
	require.NoError(f, err)
	return file
}
