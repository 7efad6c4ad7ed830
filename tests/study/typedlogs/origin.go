package typedlogs

import (
	"fmt"

	"dbdb/tests/sim/play"
)

// This file answers "Can these logs occur?" It says yes only if it has a history that leads to the logs, and no only if
// it has a proof. Otherwise the question stays undecided. A history is a sequence of elections and replications that
// begins with empty logs, and search.go looks for it.

// origin says whether the logs can occur, and returns a history if they can.
func (c cluster) origin() (Claim, []Event) {
	tree, fits := newLogTree(c)
	if !fits {
		return undecided("The search has reached its bound: these logs have too many different terms."), nil
	}
	// A count of votes needs no search, and gives the student a better reason.
	reasons := c.explainLackOfVotes(tree)
	if reasons != nil {
		return impossible(reasons...), nil
	}

	s := search{tree: tree, quorum: c.quorum()}
	found := s.run()
	if found != nil {
		return Claim{Verdict: verdictPossible, Text: "These logs can occur."}, c.events(found, tree)
	}

	// The first search lets leaders append only typed entries, so its failure proves nothing. The relaxed search allows
	// at least everything that Raft allows. If it also finds nothing, and has steps left, then no history exists.
	s.isRelaxed = true
	found = s.run()
	if found != nil {
		return undecided("Any history needs entries that have since vanished from all logs. " +
			"The search does not construct such histories."), nil
	}
	if s.steps >= maxSteps {
		return undecided(fmt.Sprintf("The search has reached its bound of %d steps, "+
			"with neither a history nor a proof that none exists.", maxSteps)), nil
	}
	return impossible(
		"The search has tried every choice of leaders and voters, and none gives each server its log.",
		"A server that receives its entries early refuses a candidate that must win.",
		"A server that waits finds no later leader to send them.",
	), nil
}

func impossible(reasons ...string) Claim {
	return Claim{Verdict: verdictImpossible, Text: "These logs cannot occur.", Reasons: reasons}
}

func undecided(reason string) Claim {
	const text = "This page cannot tell whether these logs can occur."
	return Claim{Verdict: verdictUndecided, Text: text, Reasons: []string{reason}}
}

// explainLackOfVotes explains why some term in the logs can have had no leader. It returns nil if it finds no such term.
//
// For example, in the logs 1 2, 1 3 and 1 4, the leader of term 4 was elected with the log 1. The entries of terms 2
// and 3 existed by then, on two different servers. Both servers refused their votes, so no majority was left.
func (c cluster) explainLackOfVotes(tree *logTree) []string {
	for earlierTerms, typed := range tree.typedTerms {
		// Each leaf was on a different server at this election, so each leaf that is ahead costs the leader one vote.
		leaves := tree.leavesAfter(earlierTerms)
		ahead := leaves.minus(logsNotAheadOf(typed.logAtElection))
		votes := len(c) - ahead.size()
		if votes >= c.quorum() {
			continue
		}
		return []string{
			describeCandidate(tree.milestone(typed.logAtElection), tree.milestone(typed.logAtEnd)),
			describeRefusals(ahead, tree),
			fmt.Sprintf("That leaves at most %d of %d votes, and it takes %d.", votes, len(c), c.quorum()),
		}
	}
	return nil
}

// describeCandidate says with which log a leader was elected. The arguments are its logs before and after its term.
func describeCandidate(before, after Log) string {
	log := "an empty log"
	if len(before) > 0 {
		log = "a log that ended in " + describeLastEntry(before)
	}
	return fmt.Sprintf("Term %d begins at index %d, so its leader was elected with %s.",
		after.lastTerm(), len(before)+1, log)
}

// describeRefusals says why each of the logs that were ahead of a candidate has cost it a vote.
func describeRefusals(ahead logSet, tree *logTree) string {
	var entries []string
	for log := range ahead.all() {
		entries = append(entries, describeLastEntry(tree.milestone(log)))
	}
	if len(entries) == 1 {
		return "Some server had " + entries[0] + " by then, because that entry still exists. " +
			"That server was more up-to-date, and refused its vote."
	}
	return "By then, " + play.Listed(entries) + " were on different servers, " +
		"because they still exist and no log can hold two of them. " +
		"Those servers were more up-to-date, and refused their votes."
}
