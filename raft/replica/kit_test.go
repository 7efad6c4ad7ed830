package replica_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file holds the fixture of the package's tests. The replica under test is always n1, and the test plays
// its peers n2 and n3. Time passes, and calls to the disk or the network complete, only when the test says so.

const (
	electionTicks    = 20  // The fixture sets this election timeout, whatever the default is.
	heartbeatTicks   = 5   // This is the default of raft.Config.HeartbeatTicks.
	readTimeoutTicks = 200 // This is the default of replica.Config.ReadTimeoutTicks.
)

// These are the numbers of voters with which a test can start a replica.
const (
	noVoters    = 0 // n1 is a new server with an empty disk.
	oneVoter    = 1
	threeVoters = 3
)

// position identifies a log entry.
type position struct {
	index raft.Index
	term  raft.Term
}

var (
	// bootstrapEntry holds the cluster's first configuration.
	bootstrapEntry = position{index: 1, term: 1}
	// noopEntry is the entry that n1 appends when it wins its first election.
	noopEntry = position{index: 2, term: 2}
)

// testReplica is a Replica together with the fakes that it calls.
type testReplica struct {
	*replica.Replica
	t         *testing.T
	disk      fakeDisk
	transport fakeTransport
	snapshots fakeSnapshots
	machine   fakeMachine
	fatalErr  error // the error that the replica passed to Config.Failed
}

// newReplica starts n1 with the limits in cfg, in a cluster with the given number of voters.
func newReplica(t *testing.T, voters int, cfg replica.Config) *testReplica {
	r := &testReplica{t: t}
	cfg.Raft.ID = "n1"
	cfg.Raft.Rand = seededRand()
	cfg.Raft.ElectionTicks = electionTicks
	cfg.Disk = &r.disk
	cfg.Snapshots = &r.snapshots
	cfg.Transport = &r.transport
	cfg.StateMachine = &r.machine
	cfg.Failed = func(err error) { r.fatalErr = err }

	var restored raft.Restored
	if voters > 0 {
		members := []raft.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
		restored = restored.After(raft.Bootstrap(members[:voters]...))
	}
	r.Replica = replica.New(cfg, restored)
	return r
}

func seededRand() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

// newFollower starts one of three voters in term 1. It knows no leader, and its log ends with bootstrapEntry.
func newFollower(t *testing.T) *testReplica { return newReplica(t, threeVoters, replica.Config{}) }

// newLeader starts the leader of three voters in term 2. Its log ends with noopEntry, which is committed.
func newLeader(t *testing.T) *testReplica {
	r := newFollower(t)
	r.winElection()
	r.peersAcceptAppends()
	return r
}

// syncDisk completes all pending Saves, including the Saves that result from their completion.
func (r *testReplica) syncDisk() {
	for len(r.disk.saves) > 0 {
		for _, save := range takeAll(&r.disk.saves) {
			save.done(nil)
		}
		r.Flush()
	}
}

// flushAndSync ends the current batch, and makes its changes durable.
func (r *testReplica) flushAndSync() {
	r.Flush()
	r.syncDisk()
}

// tick lets time pass while neither the disk nor a peer responds. Each tick is a batch of its own.
func (r *testReplica) tick(ticks int) {
	for range ticks {
		r.Tick()
		r.Flush()
	}
}

// tickWithReplies lets time pass while the disk works and the given peers accept every AppendEntries.
func (r *testReplica) tickWithReplies(ticks int, peers ...raft.NodeID) {
	for range ticks {
		r.tick(1)
		r.peersAcceptAppends(peers...)
	}
}

// tickUntilPreVote lets the election timer expire, and returns one request of the resulting pre-vote.
// It removes all vote requests from the transport.
func (r *testReplica) tickUntilPreVote() voteCall {
	for len(r.transport.votes) == 0 {
		r.tick(1)
	}
	return takeAll(&r.transport.votes)[0]
}

// winElection grants every pre-vote and vote until n1 leads.
func (r *testReplica) winElection() {
	for r.Raft().State() != raft.Leader {
		r.Tick()
		r.flushAndSync()
		for _, vote := range takeAll(&r.transport.votes) {
			vote.done(raft.RequestVoteReply{Term: r.Raft().Term(), VoteGranted: true}, nil)
			r.flushAndSync()
		}
	}
}

// peersAcceptAppends has the given peers accept AppendEntries requests, and syncs the leader's disk, until the
// leader has nothing more to send them. Requests to other peers stay in flight. By default, all peers accept.
func (r *testReplica) peersAcceptAppends(peers ...raft.NodeID) {
	for {
		accepted := 0
		for _, call := range takeAll(&r.transport.appends) {
			if len(peers) == 0 || slices.Contains(peers, call.to) {
				call.accept()
				accepted++
			} else {
				r.transport.appends = append(r.transport.appends, call)
			}
		}
		r.flushAndSync()
		if accepted == 0 {
			return
		}
	}
}

// propose proposes a command, and passes only the error of its result to done.
func (r *testReplica) propose(command string, done func(error)) {
	r.Propose([]byte(command), func(_ replica.Result, err error) { done(err) })
}

// mustCommit proposes commands in one batch, and has n1 and n2 store them. n3 does not reply, and falls behind.
func (r *testReplica) mustCommit(commands ...string) {
	r.t.Helper()
	outcomes := make([]outcome, len(commands))
	for i, command := range commands {
		r.propose(command, outcomes[i].record)
	}
	r.flushAndSync()
	r.peersAcceptAppends("n2")
	for i, got := range outcomes {
		require.Equal(r.t, succeeded, got, "command %d", i)
	}
}

// appendRequest describes an AppendEntries request to n1. Without commands, it is a heartbeat.
type appendRequest struct {
	leader   raft.NodeID // n2 by default
	term     raft.Term
	after    position
	commands []string
	commit   raft.Index
}

func (a appendRequest) args() raft.AppendEntriesArgs {
	args := raft.AppendEntriesArgs{
		Term:         a.term,
		LeaderID:     cmp.Or(a.leader, "n2"),
		PrevLogIndex: a.after.index,
		PrevLogTerm:  a.after.term,
		LeaderCommit: a.commit,
	}
	index := a.after.index
	for _, command := range a.commands {
		index++
		entry := raft.Entry{Index: index, Term: a.term, Kind: raft.EntryCommand, Data: []byte(command)}
		args.Entries = append(args.Entries, entry)
	}
	return args
}

var (
	// heartbeatFromN2 tells a new follower that n2 leads term 1.
	heartbeatFromN2 = appendRequest{term: 1, after: bootstrapEntry}
	// appendFromNextLeader deposes the leader of term 2, and replaces the entries that follow its no-op.
	appendFromNextLeader = appendRequest{term: 3, after: noopEntry, commands: []string{"y"}}
)

// receiveAppend delivers a request and ends the batch. The returned reply stays zero until the replica sends it.
func (r *testReplica) receiveAppend(request appendRequest) *raft.AppendEntriesReply {
	return r.receiveAppendArgs(request.args())
}

func (r *testReplica) receiveAppendArgs(args raft.AppendEntriesArgs) *raft.AppendEntriesReply {
	var sent raft.AppendEntriesReply
	r.AppendEntries(args, func(reply raft.AppendEntriesReply) {
		require.Zero(r.t, sent, "the replica replied twice to one request")
		sent = reply
	})
	r.Flush()
	return &sent
}

// outcome tells whether and how a client's request has ended. Pass its method record as the request's callback.
type outcome struct {
	ended bool
	err   error
}

var (
	pending   = outcome{}
	succeeded = outcome{ended: true}
)

func failedWith(err error) outcome { return outcome{ended: true, err: err} }

// GoString makes a failed assertion print the error's text instead of its address.
func (o outcome) GoString() string {
	switch {
	case !o.ended:
		return "pending"
	case o.err == nil:
		return "succeeded"
	default:
		return fmt.Sprintf("failedWith(%q)", o.err)
	}
}

func (o *outcome) record(err error) {
	if o.ended {
		panic("the replica answered a request twice")
	}
	*o = outcome{ended: true, err: err}
}

func ignoreOutcome(error) {}
