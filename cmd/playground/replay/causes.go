package replay

import (
	"fmt"
	"strings"

	"dbdb/raft"
)

// This file lists the commands that can cause each type of decision.

// causes maps each logged election rule to the command sequences that can trigger it, the most common
// first. The empty rule stands for a node's start. A trial drops any command that has no effect.
//
// The commands have four placeholders: %n is the server that makes the decision, %p is its peer in that
// decision, %l is the old leader, and %t is the term.
var causes = map[raft.Rule][]string{
	"":                  {"start %n", "crash %n killed; start %n"},
	raft.RuleLeaderDown: {"suspect %p at %n"},
	raft.RulePreVote: {
		"timeout %n; deliver PreVote %n->",
		// The server first learns the term from a rejected pre-vote.
		"deliver PreVoteReply ->%n with=refused; timeout %n; deliver PreVote %n->",
	},
	raft.RuleCampaign: {
		"deliver TimeoutNow ->%n",
		"deliver PreVoteReply ->%n with=granted",
		repeatedPreVote,
		// The old leader's line about the transfer is missing.
		"transfer to %n at %l; deliver TimeoutNow ->%n",
		repeatedPreVote + "; " + repeatedPreVote,
	},
	raft.RuleVoteGranted: voteCauses,
	raft.RuleVoteRefused: voteCauses,
	raft.RuleWonElection: {
		"deliver RequestVoteReply ->%n term=%t",
		// The voters' lines are missing.
		"deliver RequestVote %n-> term=%t; deliver RequestVoteReply ->%n term=%t",
	},
	raft.RuleNewLeader:    newLeaderCauses,
	raft.RuleLostElection: newLeaderCauses,
	// Only a leader logs this rule, when it steps down.
	raft.RuleHigherTerm: {
		"deliver Heartbeat ->%n term=%t",
		"deliver RequestVote ->%n term=%t",
		"heartbeat %n; deliver Heartbeat %n->; deliver HeartbeatReply ->%n term=%t",
	},
	raft.RuleQuorumLost: {"tick %n 75"},
	raft.RuleTransfer:   {"transfer to %p at %n"},
	raft.RuleTruncate: {
		"deliver AppendEntries ->%n term=%t",
	},
}

// repeatedPreVote lets a server win a later round of its pre-vote. Nodes log only the first round.
const repeatedPreVote = "timeout %n; deliver PreVote %n->; deliver PreVoteReply ->%n with=granted"

var voteCauses = []string{
	"deliver RequestVote %p-> term=%t",
	"deliver RequestVote %p->%n term=%t",
	// The candidate's lines are missing.
	"timeout %p; deliver PreVote %p->; deliver PreVoteReply ->%p; deliver RequestVote %p->%n term=%t",
}

var newLeaderCauses = []string{
	"deliver Heartbeat %p-> term=%t",
	"deliver Heartbeat %p->%n term=%t",
	"heartbeat %p; deliver Heartbeat %p->%n term=%t",
	// The new leader's line about its win is missing.
	"deliver RequestVoteReply ->%p term=%t; deliver Heartbeat %p-> term=%t",
}

// remedyFor returns commands that end a server's reason to defer a pre-vote: its own pre-vote goes first
// until the rival has replied (raft/slowelection.go).
func remedyFor(deferred raft.Event) []string {
	return quietCommands("deliver PreVoteReply %s->%s with=refused", deferred.Peer, deferred.Node)
}

// causesOf returns the command sequences that may reproduce a line, with their placeholders filled in.
func (s *search) causesOf(l Line) (all [][]string) {
	placeholders := strings.NewReplacer("%n", fmt.Sprintf("n%d", s.number(l.Node)), "%p", fmt.Sprintf("n%d", s.number(l.Peer)),
		"%l", fmt.Sprintf("n%d", s.oldLeader), "%t", fmt.Sprint(l.Term))
	// An old leader that hung or was cut off receives messages later than the other servers. So until
	// its first line is reproduced, broadcasts are delivered only to the other servers.
	old := s.lines[s.oldLeader-1]
	isLate := len(old) > 0 && !old[0].Start && s.current.next[s.oldLeader-1] == 0
	for _, commands := range causes[l.rule()] {
		var list []string
		for command := range strings.SplitSeq(placeholders.Replace(commands), "; ") {
			before, after, isBroadcast := strings.Cut(command+" ", "-> ")
			if !isBroadcast || !isLate {
				list = append(list, command)
				continue
			}
			for _, follower := range s.followers() {
				list = append(list, strings.TrimSpace(before+"->"+follower+" "+after))
			}
		}
		all = append(all, list)
	}
	return all
}
