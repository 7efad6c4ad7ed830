package raft

import "fmt"

// Rule names the rule that a transition follows: its box and number in Figure 2 or Figure 13,
// or a few words if it has no number there.
type Rule string

const (
	// Figure 2, "Rules for Servers".
	RuleApply          Rule = "All Servers 1"     // apply committed entries (§5.3)
	RuleHigherTerm     Rule = "All Servers 2"     // adopt the newer term of a message (§5.1)
	RuleTimeout        Rule = "Followers 2"       // no leader heard: convert to candidate (§5.2)
	RuleCampaign       Rule = "Candidates 1"      // start an election (§5.2)
	RuleWonElection    Rule = "Candidates 2"      // a majority voted: become leader (§5.2)
	RuleLostElection   Rule = "Candidates 3"      // the term has a leader: convert to follower (§5.2)
	RuleElectionFailed Rule = "Candidates 4"      // no majority in time: start a new election (§5.2)
	RulePropose        Rule = "Leaders 2"         // append a client's command (§5.3)
	RuleMatch          Rule = "Leaders 3 success" // a follower stored entries: raise matchIndex (§5.3)
	RuleBacktrack      Rule = "Leaders 3 failure" // a follower's log differs: lower nextIndex (§5.3)
	RuleCommit         Rule = "Leaders 4"         // a majority has an entry of this term (§5.3, §5.4.2)

	// Figure 2, "RequestVote RPC" and "AppendEntries RPC".
	RuleVoteStaleTerm  Rule = "RequestVote 1"         // refuse a candidate of an older term (§5.1)
	RuleVoteGranted    Rule = "RequestVote 2"         // vote (§5.2, §5.4)
	RuleVoteRefused    Rule = "RequestVote 2 refused" // voted already, or the candidate's log is behind (§5.2, §5.4)
	RuleAppendStale    Rule = "AppendEntries 1"       // refuse a leader of an older term (§5.1)
	RuleAppendMismatch Rule = "AppendEntries 2"       // refuse entries that do not continue the log (§5.3)
	RuleTruncate       Rule = "AppendEntries 3"       // delete a conflicting entry and all that follow it (§5.3)
	RuleAppend         Rule = "AppendEntries 4"       // append the new entries (§5.3)
	RuleFollowCommit   Rule = "AppendEntries 5"       // advance commitIndex to the leader's (§5.3)

	// Elections and leaders, beyond Figure 2.
	RulePreVote        Rule = "pre-vote"         // ask whether an election could be won (thesis §9.6)
	RulePreVoteGranted Rule = "pre-vote granted" // it would have this vote (thesis §9.6)
	RulePreVoteRefused Rule = "pre-vote refused" // it would not (thesis §9.6)
	RuleLeaderKnown    Rule = "leader heard"     // ignore a candidate while there is a leader (thesis §4.2.3)
	RuleNewLeader      Rule = "new leader"       // a follower learns who leads its term (§5.2)
	RuleNoop           Rule = "no-op"            // a new leader appends an empty entry (§8)
	RuleLostEntries    Rule = "lost entries"     // a follower lacks what it had acknowledged: do not count it
	RuleQuorumLost     Rule = "check quorum"     // no majority replied: step down (thesis §6.2)
	RuleCommitStalled  Rule = "commit stalled"   // a majority replies but does not store entries: step down

	// Snapshots (§7) and Figure 13, "InstallSnapshot RPC".
	RuleSnapshotTaken     Rule = "log compaction"        // replace the log's beginning by a snapshot
	RuleSnapshotSent      Rule = "snapshot sent"         // a follower needs entries that are gone
	RuleSnapshotAccepted  Rule = "snapshot acknowledged" // a follower has installed it
	RuleSnapshotStale     Rule = "InstallSnapshot 1"     // refuse a leader of an older term
	RuleSnapshotChunk     Rule = "InstallSnapshot 3"     // store a chunk
	RuleSnapshotInstalled Rule = "InstallSnapshot 8"     // reset the state machine

	// Membership (thesis chapter 4).
	RuleConfigAppend   Rule = "latest configuration"    // use a configuration once it is in the log (§4.1)
	RuleConfigRollback Rule = "configuration truncated" // return to the one before it (§4.1)
	RuleCaughtUp       Rule = "caught up"               // make a learner a voter (§4.2.1)
	RuleRemove         Rule = "removal"                 // append a configuration without a server (§4.1)
	RuleRemovedLeader  Rule = "leader removed"          // step down once that is committed (§4.2.2)
	RuleVersion        Rule = "version"                 // all members understand a new version: use it
	RuleToldRemoved    Rule = "told of removal"         // start no more elections (§4.2.3)

	// Leadership transfer (thesis §3.10).
	RuleTransfer     Rule = "leadership transfer" // take no more commands until the target leads
	RuleTimeoutNow   Rule = "TimeoutNow"          // start an election because the leader asks for it
	RuleTransferOver Rule = "transfer timeout"    // the target did not take over: go on leading

	// Linearizable reads (§8, thesis §6.4).
	RuleReadWaits     Rule = "read waits"     // until the leader has committed an entry of its term
	RuleReadRound     Rule = "read round"     // ask all members whether this is still the leader
	RuleReadConfirmed Rule = "read confirmed" // a majority replied
)

// Event is one transition, as told to Config.Tracer.
type Event struct {
	Rule  Rule
	Node  NodeID
	State State
	Term  Term
	Peer  NodeID // the other server, if there is one
	Index Index  // the entry or snapshot that the rule is about, or 0
	Of    Term   // the term of that entry, or of the message, or 0
}

// String writes an event on one line, as "n1@2 follower [RequestVote 2] n2 1@1".
func (e Event) String() string {
	s := fmt.Sprintf("%s@%d %s [%s]", e.Node, e.Term, e.State, e.Rule)
	if e.Peer != nobody {
		s += " " + string(e.Peer)
	}
	if e.Index != 0 || e.Of != 0 {
		s += fmt.Sprintf(" %d@%d", e.Index, e.Of)
	}
	return s
}

func (r *Raft) trace(rule Rule, peer NodeID, index Index, of Term) {
	if r.cfg.Tracer != nil {
		r.cfg.Tracer(Event{rule, r.cfg.ID, r.state, r.currentTerm, peer, index, of})
	}
}
