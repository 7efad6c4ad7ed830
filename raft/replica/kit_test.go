package replica_test

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// A replica whose disk, transport and snapshot store answer when the test says so.

// electionTicks is the election timeout of these tests, whatever the default is.
const electionTicks = 20

type rig struct {
	*replica.Replica
	t         *testing.T
	disk      disk
	transport transport
	store     store
	machine   machine
	failed    error
}

// newRig starts n1, one of the voters n1, n2, …, or a new server if there are none.
func newRig(t *testing.T, voters int) *rig { return newRigWith(t, voters, replica.Config{}) }

func newRigWith(t *testing.T, voters int, cfg replica.Config) *rig {
	r := &rig{t: t}
	members := []raft.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}[:voters]
	cfg.Raft.ID, cfg.Raft.Rand = "n1", rand.New(rand.NewPCG(1, 2))
	cfg.Raft.ElectionTicks = electionTicks
	cfg.Disk, cfg.Snapshots, cfg.Transport, cfg.StateMachine = &r.disk, &r.store, &r.transport, &r.machine
	cfg.Failed = func(err error) { r.failed = err }
	var disk raft.Restored
	if voters > 0 {
		disk = disk.After(raft.Bootstrap(members...))
	}
	r.Replica = replica.New(cfg, disk)
	return r
}

// newLeader starts a leader of three, which has committed an entry of its term: 2@2.
func newLeader(t *testing.T) *rig {
	r := newRig(t, 3)
	r.elect()
	r.answer()
	return r
}

// sync makes all Saves durable, and flushes.
func (r *rig) sync() {
	for len(r.disk.pending) > 0 {
		pending := r.disk.pending
		r.disk.pending = nil
		for _, done := range pending {
			done(nil)
		}
		r.Flush()
	}
}

// elect makes n1 the leader in term 2.
func (r *rig) elect() {
	for r.Raft().State() != raft.Leader {
		r.Tick()
		r.Flush()
		r.sync()
		votes := r.transport.votes
		r.transport.votes = nil
		for _, done := range votes {
			done(raft.RequestVoteReply{Term: r.Raft().Term(), VoteGranted: true}, nil)
			r.Flush()
			r.sync()
		}
	}
}

// answer has these peers, or all, accept every AppendEntries until there are none.
func (r *rig) answer(peers ...raft.NodeID) {
	for again := true; again; r.sync() {
		calls := r.transport.appends
		r.transport.appends, again = nil, false
		for _, c := range calls {
			if len(peers) > 0 && !slices.Contains(peers, c.to) {
				r.transport.appends = append(r.transport.appends, c)
				continue
			}
			again = true
			c.done(raft.AppendEntriesReply{Term: c.args.Term, Success: true}, nil)
		}
		r.Flush()
	}
}

// tick lets time pass, in which n2 answers.
func (r *rig) tick(n int) {
	for range n {
		r.Tick()
		r.Flush()
		r.answer("n2")
	}
}

func (r *rig) propose(cmd string, done func(error)) {
	r.Propose([]byte(cmd), func(_ replica.Result, err error) { done(err) })
}

// write applies commands on n1 and n2.
func (r *rig) write(cmds ...string) {
	r.t.Helper()
	for _, cmd := range cmds {
		r.propose(cmd, func(err error) { require.NoError(r.t, err) })
	}
	r.Flush()
	r.sync()
	r.answer("n2")
}

// entries is an AppendEntries of n2.
func entries(term raft.Term, prev raft.Index, prevTerm raft.Term, cmds ...string) raft.AppendEntriesArgs {
	a := raft.AppendEntriesArgs{Term: term, LeaderID: "n2", PrevLogIndex: prev, PrevLogTerm: prevTerm}
	for k, cmd := range cmds {
		a.Entries = append(a.Entries, raft.Entry{Index: prev + raft.Index(k) + 1, Term: term, Kind: raft.EntryCommand, Data: []byte(cmd)})
	}
	return a
}

// appendEntries returns where the reply will be.
func (r *rig) appendEntries(a raft.AppendEntriesArgs) *raft.AppendEntriesReply {
	var got raft.AppendEntriesReply
	r.AppendEntries(a, func(reply raft.AppendEntriesReply) {
		require.Zero(r.t, got, "answered twice")
		got = reply
	})
	r.Flush()
	return &got
}

// answers has the results of requests, in the order of the requests.
type answers []error

var errPending = errors.New("pending")

// next returns the callback of one more request.
func (a *answers) next() func(error) {
	k := len(*a)
	*a = append(*a, errPending)
	return func(err error) {
		if (*a)[k] != errPending {
			panic("answered twice")
		}
		(*a)[k] = err
	}
}

// disk keeps Saves pending until sync.
type disk struct{ pending []func(error) }

func (d *disk) Save(_ raft.Save, done func(error)) { d.pending = append(d.pending, done) }

// transport keeps calls.
type transport struct {
	configurations []raft.Configuration
	votes          []func(raft.RequestVoteReply, error)
	appends        []appendCall
	reads          []func(raft.ReadIndexReply, error)
	chunks         []chunkCall
	timeouts       []timeoutCall
}

type appendCall struct {
	to   raft.NodeID
	args raft.AppendEntriesArgs
	done func(raft.AppendEntriesReply, error)
}

type chunkCall struct {
	to   raft.NodeID
	args raft.InstallSnapshotArgs
	done func(raft.InstallSnapshotReply, error)
}

type timeoutCall struct {
	to   raft.NodeID
	done func(raft.TimeoutNowReply, error)
}

func (n *transport) Configure(c raft.Configuration) { n.configurations = append(n.configurations, c) }

func (n *transport) RequestVote(_ raft.NodeID, _ raft.RequestVoteArgs, done func(raft.RequestVoteReply, error)) {
	n.votes = append(n.votes, done)
}

func (n *transport) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	n.appends = append(n.appends, appendCall{to, a, done})
}

func (n *transport) ReadIndex(_ raft.NodeID, _ raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	n.reads = append(n.reads, done)
}

func (n *transport) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	n.chunks = append(n.chunks, chunkCall{to, a, done})
}

func (n *transport) TimeoutNow(to raft.NodeID, _ raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	n.timeouts = append(n.timeouts, timeoutCall{to, done})
}

// store keeps the work on snapshots.
type store struct {
	writes   []writeCall
	reads    []readCall
	receives []receiveCall
	received []receivedCall
}

type writeCall struct {
	snapshot raft.Snapshot
	state    io.WriterTo
	done     func(error)
}

type readCall struct {
	index  raft.Index
	offset uint64
	done   func([]byte, uint64, error)
}

type receiveCall struct {
	offset uint64
	chunk  string
	done   func(error)
}

type receivedCall struct {
	restore func(io.Reader) (func(), error)
	done    func(raft.Snapshot, func(), error)
}

func (s *store) Write(m raft.Snapshot, state io.WriterTo, done func(error)) {
	s.writes = append(s.writes, writeCall{m, state, done})
}

func (s *store) Read(index raft.Index, _ raft.Term, offset uint64, done func([]byte, uint64, error)) {
	s.reads = append(s.reads, readCall{index, offset, done})
}

func (s *store) Receive(offset uint64, chunk []byte, done func(error)) {
	s.receives = append(s.receives, receiveCall{offset, string(chunk), done})
}

func (s *store) Received(restore func(io.Reader) (func(), error), done func(raft.Snapshot, func(), error)) {
	s.received = append(s.received, receivedCall{restore, done})
}

// machine is a state machine that remembers its commands.
type machine struct {
	applied []string
	leads   []raft.Term // by tick
	wish    string      // a command that it proposes at each tick
	refused error       // the last time
}

func (m *machine) Tick(leads raft.Term, propose func([]byte) error) {
	m.leads = append(m.leads, leads)
	if m.wish != "" {
		m.refused = propose([]byte(m.wish))
	}
}

func (m *machine) Apply(_ raft.Index, cmd []byte) []byte {
	m.applied = append(m.applied, string(cmd))
	return append([]byte("did "), cmd...)
}

func (m *machine) Check(cmd []byte) error {
	if string(cmd) == "newer" {
		return raft.ErrNewerVersion
	}
	return nil
}

func (m *machine) Snapshot() io.WriterTo { return strings.NewReader(strings.Join(m.applied, ",")) }

func (m *machine) Restore(r io.Reader) (func(), error) {
	b, err := io.ReadAll(r)
	if string(b) == "newer" {
		err = raft.ErrNewerVersion
	}
	return func() { m.applied = strings.Split(string(b), ",") }, err
}
