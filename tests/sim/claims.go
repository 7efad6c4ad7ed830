package sim

import (
	"cmp"
	"fmt"

	"dbdb/raft"
)

// This file says what each rule and each message claims about its server, for the auditor (audit.go).
// A function here returns "" if a state bears out the claim. Otherwise it returns the truth, as a
// phrase that follows the server's name.

// unless returns the formatted truth, unless the claim holds.
func unless(holds bool, format string, args ...any) string {
	if holds {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// Each of the next four methods states a claim, such as "the log has this entry". It returns what the
// server holds instead, unless the claim is true.

func (m *memory) unlessHas(i raft.Index, term raft.Term) string {
	return unless(m.mayHave(i, term), "%s", m.describeIndex(i))
}

func (m *memory) unlessInTerm(term raft.Term) string {
	return unless(m.Term == term, "is in term %d", m.Term)
}

func (m *memory) unlessIs(state raft.State) string {
	return unless(m.State == state, "is a %v", m.State)
}

func (m *memory) unlessVotedFor(candidate raft.NodeID) string {
	return unless(m.VotedFor == candidate, "has votedFor %s", voteText(m.VotedFor))
}

// truthOfRule tests the phrase of a rule in rulePhrases, for server n in the state m. The server
// reported the rule in the state before. The rules that are missing here only tell of an input or of a reply.
//
// The event's field Term is the server's own term. Its field Of is the term that the rule is about,
// which is usually that of the entry at Index, or of the request.
func truthOfRule(n *node, e raft.Event, before, m *memory) string {
	return cmp.Or(truthOfRole(e, m), truthOfLog(e, before, m), truthOfMembers(e, before, m), truthOfFollower(n, e, m))
}

// truthOfRole tests the rules that change a server's term, role or vote, or that depend on them.
func truthOfRole(e raft.Event, m *memory) string {
	switch e.Rule {
	case raft.RuleHigherTerm:
		return m.unlessInTerm(e.Of)
	case raft.RulePreVote:
		return m.unlessIs(raft.PreCandidate)
	case raft.RuleCampaign, raft.RuleLateVote:
		return m.unlessIs(raft.Candidate)
	case raft.RuleWonElection:
		return m.unlessIs(raft.Leader)
	case raft.RuleLostElection, raft.RuleNewLeader:
		return cmp.Or(m.unlessIs(raft.Follower), unless(m.Leader == e.Peer, "takes %s for the leader", voteText(m.Leader)))
	case raft.RuleGiveWay:
		return m.unlessIs(raft.Follower)
	case raft.RuleQuorumLost, raft.RuleCommitStalled:
		return unless(m.State != raft.Leader, "still leads")
	case raft.RuleRemovedLeader:
		return cmp.Or(unless(m.State != raft.Leader, "still leads"), unless(!m.Configuration.IsVoter(m.ID), "is a voter"))
	case raft.RuleVoteGranted:
		return m.unlessVotedFor(e.Peer)
	case raft.RuleVoteRefused, raft.RulePreVoteRefused:
		return truthOfRefusal(e, m)
	case raft.RuleVoteStaleTerm, raft.RuleAppendStale, raft.RuleSnapshotStale:
		return unless(e.Of < m.Term, "refuses %s's request of term %d, while it is in term %d", e.Peer, e.Of, m.Term)
	case raft.RuleTransfer:
		return unless(m.transferring, "starts no transfer")
	case raft.RuleTransferOver:
		return unless(!m.transferring, "still hands over to %s", e.Peer)
	}
	return ""
}

// truthOfRefusal tests the claim that a candidate's log is behind that of the voter.
func truthOfRefusal(e raft.Event, m *memory) string {
	own := e.Refusal
	hasOtherReason := own.LastIndex == 0
	isBehind := e.Of < own.LastTerm || (e.Of == own.LastTerm && e.Index < own.LastIndex)
	const format = "%s vote for %s, whose log ends at %s, while its own log ends at %s"
	verb := choose(e.Rule == raft.RulePreVoteRefused, "would not", "does not")
	return unless(hasOtherReason || isBehind, format, verb, e.Peer, indexAtTerm(e.Index, e.Of), m.lastEntry())
}

// truthOfLog tests the rules about a server's entries, commitIndex and snapshot.
func truthOfLog(e raft.Event, before, m *memory) string {
	term, isKnown := m.termAt(e.Index)
	hasEntry := isKnown && term == e.Of
	switch e.Rule {
	case raft.RulePropose, raft.RuleNoop, raft.RuleAppend:
		return m.unlessHas(e.Index, e.Of)
	case raft.RuleAppendMismatch:
		return unless(!hasEntry, "refuses %s, while it %s", e.Peer, m.describeIndex(e.Index))
	case raft.RuleTruncate:
		return unless(!m.hasKept(e.Index, before), "still %s", m.describeIndex(e.Index))
	case raft.RuleCommit, raft.RuleFollowCommit:
		return unless(m.CommitIndex >= e.Index, "has committed only up to %d", m.CommitIndex)
	case raft.RuleReadWaits:
		return unless(e.Of != m.Term, "delays the read, with entry %d of its term committed", e.Index)
	case raft.RuleSnapshotTaken, raft.RuleSnapshotInstalled:
		isCurrent := m.snapshot.Index == e.Index && m.snapshot.Term == e.Of
		return cmp.Or(
			unless(isCurrent, "has a snapshot through %s", indexAtTerm(m.snapshot.Index, m.snapshot.Term)),
			m.unlessHas(e.Index, e.Of),
			unless(m.CommitIndex >= e.Index, "has a snapshot through %d, but commitIndex %d", e.Index, m.CommitIndex),
			unless(m.LastApplied >= e.Index, "has a snapshot through %d, but lastApplied %d", e.Index, m.LastApplied),
		)
	}
	return ""
}

// truthOfMembers tests the rules about the configuration that a server uses.
func truthOfMembers(e raft.Event, before, m *memory) string {
	_, isMember := m.Configuration.Member(e.Peer)
	switch e.Rule {
	case raft.RuleConfigAppend:
		return unless(m.ConfigurationIndex >= e.Index, "still uses the configuration at %d", m.ConfigurationIndex)
	case raft.RuleConfigRollback:
		// The leader's entry at that index may be a configuration too.
		isReplaced := m.hasConfigurationAt(e.Index) && !m.hasKept(e.Index, before)
		return unless(m.ConfigurationIndex != e.Index || isReplaced, "still uses the configuration at %d", e.Index)
	case raft.RuleCaughtUp:
		return unless(m.Configuration.IsVoter(e.Peer), "leaves %s without a vote", e.Peer)
	case raft.RuleRemove:
		return unless(!isMember, "keeps %s as a member", e.Peer)
	case raft.RuleVersion:
		return unless(m.Configuration.Version == uint64(e.Of), "stays at version %d", m.Configuration.Version)
	}
	return ""
}

// truthOfFollower tests what leader n claims to know about a follower.
func truthOfFollower(n *node, e raft.Event, m *memory) string {
	if e.Rule != raft.RuleMatch && e.Rule != raft.RuleSnapshotAccepted {
		return ""
	}
	match := m.follower(e.Peer).MatchIndex
	disk := &n.w.find(e.Peer).diskModel.durable
	mayHaveTruncated := disk.term > e.Term
	isOnDisk := disk.at(e.Index).term == e.Of || mayHaveTruncated
	return cmp.Or(
		unless(match >= e.Index, "has matchIndex %d for %s", match, e.Peer),
		unless(isOnDisk, "believes that %s has %s, which is not on that disk", e.Peer, indexAtTerm(e.Index, e.Of)),
	)
}

// truthOfRequest tests a request against its sender's state.
func truthOfRequest(args any, m *memory) (truth string) {
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		if a.PreVote && a.Term != m.Term+1 {
			return fmt.Sprintf("would campaign in term %d", m.Term+1)
		}
		if !a.PreVote && a.Term != m.Term {
			return m.unlessInTerm(a.Term)
		}
		namesLastEntry := a.LastLogIndex == m.LastIndex && a.LastLogTerm == m.lastTerm
		return unless(namesLastEntry, "has a log that ends at %s", m.lastEntry())
	case raft.AppendEntriesArgs:
		truth = cmp.Or(m.unlessInTerm(a.Term), m.unlessHas(a.PrevLogIndex, a.PrevLogTerm))
		for _, e := range a.Entries {
			truth = cmp.Or(truth, m.unlessHas(e.Index, e.Term))
		}
		// A follower commits nothing beyond the request's last entry, so a leader need not tell it more.
		isCommitTrue := a.LeaderCommit <= m.CommitIndex && a.LeaderCommit >= min(m.CommitIndex, ackOf(a).last)
		return cmp.Or(truth, unless(isCommitTrue, "has commitIndex %d", m.CommitIndex))
	case raft.InstallSnapshotArgs:
		namesSnapshot := a.LastIncludedIndex == m.snapshot.Index && a.LastIncludedTerm == m.snapshot.Term
		truth = unless(namesSnapshot, "has a snapshot through %s", indexAtTerm(m.snapshot.Index, m.snapshot.Term))
		return cmp.Or(m.unlessInTerm(a.Term), truth)
	case raft.TimeoutNowArgs:
		return m.unlessInTerm(a.Term)
	}
	return ""
}

// truthOfReply is like truthOfRequest, for the reply to the request args.
func truthOfReply(args, reply any, m *memory) (truth string) {
	switch r := reply.(type) {
	case raft.RequestVoteReply:
		a := args.(raft.RequestVoteArgs)
		if r.VoteGranted && !a.PreVote {
			return cmp.Or(m.unlessInTerm(r.Term), m.unlessVotedFor(a.CandidateID))
		}
		return m.unlessInTerm(r.Term)
	case raft.AppendEntriesReply:
		acked := ackOf(args.(raft.AppendEntriesArgs))
		switch {
		case r.Success:
			return cmp.Or(m.unlessInTerm(r.Term), m.unlessHas(acked.last, acked.lastTerm))
		case r.ConflictIndex == 0:
			return m.unlessInTerm(r.Term)
		case r.ConflictTerm == 0:
			truth = unless(m.LastIndex < r.ConflictIndex, "has a log that ends at %s", m.lastEntry())
		default:
			truth = m.unlessHas(r.ConflictIndex, r.ConflictTerm)
		}
		return cmp.Or(m.unlessInTerm(r.Term), truth)
	case raft.InstallSnapshotReply:
		if a := args.(raft.InstallSnapshotArgs); r.Installed {
			truth = m.unlessHas(a.LastIncludedIndex, a.LastIncludedTerm)
		}
		return cmp.Or(m.unlessInTerm(r.Term), truth)
	case raft.TimeoutNowReply:
		return m.unlessInTerm(r.Term)
	case raft.ReadIndexReply:
		return unless(!r.Success || r.Index == m.CommitIndex, "has commitIndex %d", m.CommitIndex)
	}
	return ""
}
