package typedlogs

import (
	"fmt"

	"dbdb/tests/sim/play"
)

// This file answers "Can these logs occur?" It says yes only if it has a history that leads to the logs, and no only if
// it has a proof. Otherwise the question stays undecided. A history is a sequence of elections and replications that
// begins with empty logs, and search.go looks for it.
//
// The prefixes of the typed logs form a tree, because logs can diverge but never join again. tree.go gives an ID to each
// milestone: a prefix that is empty, is a whole log, or ends just before a new term.

// judgeWhetherLogsCanOccur returns the verdict on the logs, and a history if they can occur.
func (c cluster) judgeWhetherLogsCanOccur() (Claim, []Event) {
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

	// The first search lets leaders append only entries that the student typed, so its failure proves nothing. The
	// relaxed search allows at least everything that Raft allows. If it finishes within maxSteps and also finds
	// nothing, then no history exists.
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

// explainLackOfVotes explains why some term in the logs cannot have had a leader. It returns nil if it finds no such
// term. For example:
//
//	S1: 1 2
//	S2: 1 3
//	S3: 1 4
//
// The leader of term 4 was elected with the log 1. The entries of terms 2 and 3 existed by then, on two different
// servers. Both servers were more up-to-date and refused their votes, so no majority was left.
//
// In general, any history can be told one term after another (see search.go), so an election sees the tree with only
// the entries of earlier terms. A leaf is a log at the end of a branch, here 1 2 and 1 3. Some server held each leaf at
// the election, because the leaf's entries still exist. The leaves diverge, so no server held two of them. Each leaf
// that is more up-to-date than the candidate's log therefore costs one vote.
func (c cluster) explainLackOfVotes(tree *logTree) []string {
	for k, term := range tree.typedTerms {
		leaves := tree.leavesAfter(k) // The terms are in order, so k terms precede this election.
		granting := logsNotAheadOf(term.logAtElection)
		refusing := leaves.minus(granting)
		votes := len(c) - refusing.size()
		if votes >= c.quorum() {
			continue
		}
		return []string{
			describeCandidate(tree.milestone(term.logAtElection), tree.milestone(term.logAtEnd)),
			describeRefusals(refusing, tree),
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

// describeRefusals says why the servers with the given logs refused to vote for a candidate.
func describeRefusals(refusing logSet, tree *logTree) string {
	var entries []string
	for log := range refusing.all() {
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
