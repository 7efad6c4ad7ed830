package replica_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

const furthest = raft.Term(1 << 32) // above the own term

func TestForgedRequestChangesNothing(t *testing.T) {
	for name, request := range map[string]func(r *rig, term raft.Term, answered *bool){
		"RequestVote": func(r *rig, term raft.Term, answered *bool) {
			a := raft.RequestVoteArgs{Term: term, CandidateID: "n2", LastLogIndex: 9, LastLogTerm: 1, LeadershipTransfer: true}
			r.RequestVote(a, func(raft.RequestVoteReply) { *answered = true })
		},
		"AppendEntries": func(r *rig, term raft.Term, answered *bool) {
			r.AppendEntries(entries(term, 1, 1), func(raft.AppendEntriesReply) { *answered = true })
		},
		"InstallSnapshot": func(r *rig, term raft.Term, answered *bool) {
			a := raft.InstallSnapshotArgs{Term: term, LeaderID: "n2", LastIncludedIndex: 1, LastIncludedTerm: 1}
			r.InstallSnapshot(a, func(raft.InstallSnapshotReply) { *answered = true })
		},
		"TimeoutNow": func(r *rig, term raft.Term, answered *bool) {
			r.TimeoutNow(raft.TimeoutNowArgs{Term: term, LeaderID: "n2"}, func(raft.TimeoutNowReply) { *answered = true })
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, answered := newRig(t, 3), false
			request(r, 1+furthest+1, &answered)
			r.Flush()
			r.sync()
			require.Equal(t, raft.Term(1), r.Raft().Term())
			require.False(t, answered)

			request(r, 1+furthest, &answered)
			r.Flush()
			r.sync()
			require.GreaterOrEqual(t, r.Raft().Term(), 1+furthest)
			require.True(t, answered)
		})
	}
}

func TestForgedReplyChangesNothing(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries") // as startSending does, which cannot skip a subtest
	for name, forge := range map[string]func() *rig{
		"RequestVote": func() *rig {
			r := newRig(t, 3)
			for len(r.transport.votes) == 0 {
				r.Tick()
				r.Flush()
			}
			r.transport.votes[0](raft.RequestVoteReply{Term: raft.MaxTerm}, nil)
			return r
		},
		"AppendEntries": func() *rig {
			r := newRig(t, 3)
			r.elect()
			r.transport.appends[0].done(raft.AppendEntriesReply{Term: raft.MaxTerm}, nil)
			return r
		},
		"InstallSnapshot": func() *rig {
			r := startSending(t)
			r.store.reads[0].done([]byte("0123"), 6, nil)
			r.transport.chunks[0].done(raft.InstallSnapshotReply{Term: raft.MaxTerm}, nil)
			return r
		},
		"TimeoutNow": func() *rig {
			r := newLeader(t)
			r.TransferLeadership("n2", func(error) {})
			r.Flush()
			r.transport.timeouts[0].done(raft.TimeoutNowReply{Term: raft.MaxTerm}, nil)
			return r
		},
	} {
		t.Run(name, func(t *testing.T) { require.LessOrEqual(t, forge().Raft().Term(), raft.Term(2)) })
	}
}

// Forged messages may have raised the term of its cluster in many steps.
func TestNewServerAcceptsAnyTerm(t *testing.T) {
	r := newRig(t, 0)
	r.appendEntries(entries(raft.MaxTerm, 0, 0))
	require.Equal(t, raft.MaxTerm, r.Raft().Term())
}
