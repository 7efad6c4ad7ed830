package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
)

// This file puts the core's transitions into words. The core traces a raft.Event whenever it follows
// one of its rules, and transcripts, traces and the playground show the phrase for that rule. A new
// raft.Rule needs a phrase here.

// TransitionText returns the phrase for a transition, with its placeholders filled in. For example,
// "votes for %p" becomes "votes for n2". A refused vote also gets its reason.
func TransitionText(e raft.Event) string {
	phrase := rulePhrases[e.Rule]
	if phrase == "" {
		panic("sim: no words for " + string(e.Rule))
	}
	phrase = strings.ReplaceAll(phrase, "%i", indexAtTerm(e.Index, e.Of))
	phrase = strings.ReplaceAll(phrase, "%n", fmt.Sprint(e.Index))
	phrase = strings.ReplaceAll(phrase, "%o", fmt.Sprint(e.Of))
	phrase = strings.ReplaceAll(phrase, "%p", string(e.Peer))
	if reason := e.Reason(); reason != "" {
		phrase += ", because " + reason
	}
	return phrase
}

// rulePhrases holds the text for each rule of the core. A phrase follows the name of the server, and
// capitals mark the events that a reader should not miss. The placeholders are filled in from the
// raft.Event:
//
//	%i  the entry, as index@term (Event.Index and Event.Of)
//	%n  the index alone (Event.Index)
//	%o  the term alone, or the version for RuleVersion (Event.Of)
//	%p  the other server (Event.Peer)
var rulePhrases = map[raft.Rule]string{
	// These are the rules of Figure 2.
	raft.RuleApply:          "applies up to %n",
	raft.RuleHigherTerm:     "adopts term %o",
	raft.RuleTimeout:        "hears from no leader",
	raft.RuleCampaign:       "campaigns for term %o",
	raft.RuleWonElection:    "WINS term %o",
	raft.RuleLostElection:   "gives up its election and follows %p",
	raft.RuleElectionFailed: "has no majority in time",
	raft.RulePropose:        "appends the command %i",
	raft.RuleMatch:          "knows that %p has %i",
	raft.RuleBacktrack:      "goes back: next for %p is %n",
	raft.RuleCommit:         "COMMITS up to %i",
	raft.RuleVoteStaleTerm:  "refuses %p: term %o is over",
	raft.RuleVoteGranted:    "votes for %p",
	raft.RuleVoteRefused:    "does not vote for %p",
	raft.RuleAppendStale:    "refuses %p: term %o is over",
	raft.RuleAppendMismatch: "has no entry %i",
	raft.RuleTruncate:       "TRUNCATES from %i on",
	raft.RuleAppend:         "appends up to %i",
	raft.RuleFollowCommit:   "commits up to %i",

	// These rules refine elections, replication and the start and end of a leadership.
	raft.RulePreVote:         "asks whether it could win term %o",
	raft.RulePreVoteGranted:  "would vote for %p",
	raft.RulePreVoteRefused:  "would not vote for %p",
	raft.RuleLateVote:        "resumes its election, because a late vote from %p has arrived",
	raft.RulePreVoteDeferred: "would not vote for %p yet: another election comes first",
	raft.RuleGiveWay:         "gives up its election for %p, whose last entry %i is newer",
	raft.RuleLeaderDown:      "is told that its leader %p is down",
	raft.RuleLeaderKnown:     "ignores %p, because it knows of a working leader",
	raft.RuleNewLeader:       "follows %p",
	raft.RuleNoop:            "appends its first entry %i",
	raft.RuleLostEntries:     "notices that entry %n is lost, which was acknowledged",
	raft.RuleCommitStalled:   "cannot commit, and steps down",
	raft.RuleQuorumLost:      "heard from no majority, and steps down",

	// These rules take, send and install snapshots.
	raft.RuleSnapshotTaken:     "replaces its log through %i by a snapshot",
	raft.RuleSnapshotSent:      "no longer has the next entry for %p, and sends its snapshot through %i",
	raft.RuleSnapshotAccepted:  "knows that %p has the snapshot through %i",
	raft.RuleSnapshotStale:     "refuses %p: term %o is over",
	raft.RuleSnapshotChunk:     "stores a chunk of the snapshot through %i",
	raft.RuleSnapshotInstalled: "INSTALLS the snapshot through %i",

	// These rules change the configuration.
	raft.RuleConfigAppend:   "uses the configuration at %n",
	raft.RuleConfigRollback: "no longer uses the configuration at %n",
	raft.RuleCaughtUp:       "makes %p a voter",
	raft.RuleRemove:         "removes %p",
	raft.RuleRemovedLeader:  "is no voter, and steps down",
	raft.RuleVersion:        "raises the version of the cluster to %o",
	raft.RuleToldRemoved:    "hears from %p that it was removed at %n",
	raft.RuleForeignLeader:  "refuses %p, which leads another cluster",

	// These rules transfer the leadership.
	raft.RuleTransfer:     "starts a leadership transfer to %p",
	raft.RuleTimeoutNow:   "was asked by %p to take over",
	raft.RuleTransferOver: "gives up handing over to %p",

	// These rules confirm reads.
	raft.RuleReadWaits:     "delays the read: nothing of its term is committed",
	raft.RuleReadRound:     "asks the members whether it still leads, for reads at %n",
	raft.RuleReadConfirmed: "counts itself as confirmed: reads may be served from %n on",
	raft.RuleReadAtOnce:    "is a majority with %p, whose reads may be served from %n on",
}
