package replica_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// --- Durable before it leaves ---

// Figure 2: persistent state is "updated on stable storage before responding to RPCs".
func TestReplyWaitsForItsSave(t *testing.T) {
	r := newRig(t, 3)
	reply := r.appendEntries(entries(1, 1, 1, "x"))
	require.False(t, reply.Success)
	r.sync()
	require.True(t, reply.Success)

	var granted bool
	r.RequestVote(raft.RequestVoteArgs{Term: 2, CandidateID: "n2", LastLogIndex: 9, LastLogTerm: 1},
		func(reply raft.RequestVoteReply) { granted = reply.VoteGranted })
	r.Flush()
	require.False(t, granted)
	r.sync()
	require.True(t, granted)
}

// A repeated request needs no Save, but its success promises what the first one is writing.
func TestReplyWaitsForEarlierSaves(t *testing.T) {
	r := newRig(t, 3)
	r.appendEntries(entries(1, 1, 1, "x"))
	again := r.appendEntries(entries(1, 1, 1, "x"))
	require.Len(t, r.disk.pending, 1)
	require.False(t, again.Success)
	r.sync()
	require.True(t, again.Success)
}

func TestReplyLeavesAtOnceIfEverythingIsDurable(t *testing.T) {
	r := newRig(t, 3)
	r.appendEntries(entries(1, 1, 1, "x"))
	r.sync()
	require.True(t, r.appendEntries(entries(1, 1, 1, "x")).Success)
}

func TestHeartbeatReplyDoesNotWaitForTheDisk(t *testing.T) {
	r := newRig(t, 3)
	r.appendEntries(entries(1, 1, 1, "x"))
	require.True(t, r.appendEntries(entries(1, 1, 1)).Success)
}

func TestCandidateSavesItsVoteBeforeItAsksForVotes(t *testing.T) {
	r := newRig(t, 3)
	for len(r.transport.votes) == 0 {
		r.Tick()
		r.Flush()
	}
	preVotes := r.transport.votes
	r.transport.votes = nil
	preVotes[0](raft.RequestVoteReply{Term: 1, VoteGranted: true}, nil)
	r.Flush()
	require.Equal(t, raft.Candidate, r.Raft().State())
	require.Empty(t, r.transport.votes)
	r.sync()
	require.Len(t, r.transport.votes, 2)
}

// On a slow link, heartbeats can pause for longer than an election timeout, and the answers to
// pre-votes take several.
func TestPreVoteFromBeforeTheLeaderWasHeardDeposesNoLeader(t *testing.T) {
	r := newRig(t, 3)
	preVote := func() (grant func()) {
		for r.transport.votes = nil; len(r.transport.votes) == 0; r.Flush() {
			r.Tick()
		}
		vote := r.transport.votes[0]
		return func() { vote(raft.RequestVoteReply{Term: 1, VoteGranted: true}, nil) }
	}
	r.appendEntries(entries(1, 1, 1))
	before := preVote()
	r.appendEntries(entries(1, 1, 1))
	during, again := preVote(), preVote()
	before()
	require.Equal(t, raft.PreCandidate, r.Raft().State())
	during()
	require.Equal(t, raft.Candidate, r.Raft().State(), "the leader has been silent since")
	again()
}

func TestDiskErrorClosesTheReplica(t *testing.T) {
	r := newRig(t, 3)
	reply := r.appendEntries(entries(1, 1, 1, "x"))
	broken := errors.New("fsync failed")
	r.disk.pending[0](broken)
	require.ErrorIs(t, r.failed, broken)
	r.Flush()
	require.False(t, reply.Success)
	var got answers
	r.propose("y", got.next())
	require.Equal(t, answers{raft.ErrStopped}, got)
}

// Otherwise it would answer reads with old values, and its next snapshot would lose the command.
func TestServerEndsBeforeACommandOfANewerVersion(t *testing.T) {
	r := newRig(t, 3)
	a := entries(1, 1, 1, "x", "newer", "y")
	a.LeaderCommit = 4
	var reads answers
	r.Read(reads.next())
	r.appendEntries(a)
	require.ErrorIs(t, r.failed, raft.ErrNewerVersion)
	require.EqualError(t, r.failed, "cannot apply index 3: a newer version is needed")
	require.Equal(t, []string{"x"}, r.machine.applied)
	require.Equal(t, answers{raft.ErrStopped}, reads)
}

// --- Commands ---

// Figure 2: "respond after entry applied to state machine (§5.3)"
func TestCommandIsAnsweredWhenApplied(t *testing.T) {
	r := newLeader(t)
	var got replica.Result
	r.Propose([]byte("x"), func(result replica.Result, err error) { require.NoError(t, err); got = result })
	r.Flush()
	r.sync()
	require.Zero(t, got, "it is on one disk of three")
	r.answer()
	require.Equal(t, replica.Result{Index: 3, Term: 2, Value: []byte("did x")}, got)
}

func TestFollowerRefusesCommands(t *testing.T) {
	r := newRig(t, 3)
	var got answers
	r.propose("x", got.next())
	require.Equal(t, answers{raft.ErrNotLeader}, got)
}

func TestDeposedLeaderReportsAnUnknownOutcome(t *testing.T) {
	r := newLeader(t)
	var got answers
	r.propose("x", got.next())
	r.Flush()
	require.Equal(t, answers{errPending}, got)
	r.appendEntries(entries(3, 2, 2, "y"))
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, got)
}

func TestDeposedLeaderAnswersNoRequestTwice(t *testing.T) {
	r := newLeader(t)
	var got answers
	confirmed := got.next()
	r.ReadIndex(raft.ReadIndexArgs{From: "n4"}, func(raft.ReadIndexReply) { confirmed(nil) })
	r.Flush()
	r.answer()
	r.propose("x", got.next())
	r.Flush()
	r.appendEntries(entries(3, 2, 2, "y"))
	require.Equal(t, answers{nil, raft.ErrOutcomeUnknown}, got)
	a := entries(3, 3, 3)
	a.LeaderCommit = 3
	r.appendEntries(a)
	require.Equal(t, []string{"y"}, r.machine.applied)
}

// One message deposes the leader, replaces x, and commits y at the same index.
func TestReplacedCommandIsNotReportedAsApplied(t *testing.T) {
	r := newLeader(t)
	var got answers
	r.propose("x", got.next())
	r.Flush()
	a := entries(3, 2, 2, "y")
	a.LeaderCommit = 3
	r.appendEntries(a)
	require.Equal(t, []string{"y"}, r.machine.applied)
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, got)
}

func TestCommandCommittedInTheBatchThatDeposesTheLeaderSucceeds(t *testing.T) {
	r := newLeader(t)
	var got answers
	r.propose("x", got.next())
	r.Flush()
	r.sync()
	calls := r.transport.appends
	calls[0].done(raft.AppendEntriesReply{Term: 2, Success: true}, nil)
	calls[1].done(raft.AppendEntriesReply{Term: 3}, nil)
	r.Flush()
	require.Equal(t, raft.Follower, r.Raft().State())
	require.Equal(t, answers{nil}, got)
}

// No Flush sees this leadership. Its clients must still get an answer.
func TestLeadershipWonAndLostInOneBatchAnswersItsClients(t *testing.T) {
	r := newRig(t, 3)
	for r.Raft().State() != raft.PreCandidate {
		r.Tick()
		r.Flush()
	}
	r.transport.votes[0](raft.RequestVoteReply{Term: 1, VoteGranted: true}, nil)
	r.Flush()
	r.sync()
	r.transport.votes[2](raft.RequestVoteReply{Term: 2, VoteGranted: true}, nil)
	require.Equal(t, raft.Leader, r.Raft().State())

	var command answers
	var read *raft.ReadIndexReply
	r.ReadIndex(raft.ReadIndexArgs{From: "n2"}, func(reply raft.ReadIndexReply) { read = &reply })
	r.propose("x", command.next())
	r.appendEntries(entries(3, 1, 1, "y"))
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, command)
	require.Equal(t, &raft.ReadIndexReply{}, read)
}

func TestCloseAnswersAllRequests(t *testing.T) {
	r := newLeader(t)
	requestAll := func() answers {
		var got answers
		r.propose("x", got.next())
		r.AddLearner(learner("n8"), got.next())
		r.AddLearner(learner("n9"), got.next())
		r.Read(got.next())
		r.Flush()
		r.TransferLeadership("n2", got.next())
		return got
	}
	pending := requestAll()
	r.Close()
	r.Close()
	unknown, stopped := raft.ErrOutcomeUnknown, raft.ErrStopped
	require.Equal(t, answers{unknown, unknown, stopped, stopped, stopped}, pending, "x and n8 are in the log")
	require.Equal(t, answers{stopped, stopped, stopped, stopped, stopped}, requestAll())

	r.transport.appends[0].done(raft.AppendEntriesReply{Term: 9}, nil)
	r.disk.pending[0](nil)
	require.Equal(t, raft.Term(2), r.Raft().Term(), "a closed replica ignores replies")
}

// --- Transport ---

func TestFailedAppendEntriesIsRetried(t *testing.T) {
	r := newRig(t, 3)
	r.elect()
	for _, c := range r.transport.appends {
		c.done(raft.AppendEntriesReply{}, errors.New("timed out"))
	}
	r.transport.appends = nil
	for len(r.transport.appends) == 0 {
		r.Tick()
		r.Flush()
	}
	r.answer()
	require.Equal(t, raft.Index(2), r.LastApplied())
}

// A new leader may put another configuration at the index of the one that it truncates.
func TestTransportLearnsOfAReplacedConfiguration(t *testing.T) {
	r := newLeader(t)
	r.propose("x", func(error) {})                                         // 3@2
	r.AddLearner(raft.Member{ID: "n9", RaftAddr: "old:1"}, func(error) {}) // 4@2
	r.Flush()
	newest := func() raft.Configuration { return r.transport.configurations[len(r.transport.configurations)-1] }
	require.Equal(t, raft.Member{ID: "n9", RaftAddr: "old:1"}, newest().Members[3])
	c := raft.Configuration{Members: []raft.Member{{ID: "n1", Role: raft.Voter}, {ID: "n2", Role: raft.Voter}, {ID: "n8"}}}
	a := entries(3, 2, 2, "y", "") // 3@3, 4@3
	a.Entries[1].Kind, a.Entries[1].Data = raft.EntryConfiguration, c.Encode()
	r.appendEntries(a)
	require.Equal(t, c, newest())
}

func TestTransportReachesARemovedServerUntilThatIsCommitted(t *testing.T) {
	r := newLeader(t)
	var got answers
	r.RemoveServer("n3", got.next())
	r.Flush()
	newest := func() []raft.Member {
		return r.transport.configurations[len(r.transport.configurations)-1].Members
	}
	require.Len(t, newest(), 3)
	r.sync()
	r.answer("n2")
	require.Equal(t, answers{nil}, got)
	require.Len(t, newest(), 2)
	before := len(r.transport.configurations)
	r.tick(20)
	require.Len(t, r.transport.configurations, before, "it is not repeated")
}

// The followers commit without that disk, so the bound on uncommitted entries does not help.
func TestLeaderRefusesCommandsWhileItsDiskHangs(t *testing.T) {
	r := newLeader(t)
	accepted, refused := 0, 0
	for range 100 {
		r.Propose(make([]byte, 1<<20), func(_ replica.Result, err error) {
			if err == nil {
				accepted++
			} else {
				require.Equal(t, raft.ErrBusy, err)
				refused++
			}
		})
		r.Tick()
		r.Flush()
		for _, c := range r.transport.appends {
			c.done(raft.AppendEntriesReply{Term: c.args.Term, Success: true}, nil)
		}
		r.transport.appends = nil
		r.Flush()
	}
	require.Equal(t, []int{64, 36}, []int{accepted, refused})
	r.sync()
	r.write("x")
}

func TestStateMachineOfALeaderProposesAsTimePasses(t *testing.T) {
	r := newRig(t, 3)
	r.machine.wish = "tidy up"
	r.tick(1)
	require.Equal(t, raft.ErrNotLeader, r.machine.refused)
	r.machine.wish = ""
	r.elect()
	r.answer()
	r.machine.wish = "tidy up"
	r.tick(1)
	require.NoError(t, r.machine.refused)
	require.Equal(t, []string{"tidy up"}, r.machine.applied)
	require.Equal(t, raft.Term(0), r.machine.leads[0])
	require.Equal(t, r.Raft().Term(), r.machine.leads[len(r.machine.leads)-1])
}
