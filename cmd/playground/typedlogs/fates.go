package typedlogs

import (
	"fmt"
	"slices"
)

// This file states the fate of each entry. An entry is safe if safety.go proves that no leader ever deletes it. It is
// losable if a server without it wins one of the elections that Ask has played. Otherwise it is undecided.

// fates returns claims that cover each entry from firstIndex on exactly once. Consecutive entries share a claim if
// they are safe, or if the same servers hold them. wins holds the elections that their candidates have won.
func (c cluster) fates(firstIndex int, wins []*election) []Claim {
	var claims []Claim
	safe := c.safePrefix()
	if len(safe) >= firstIndex { // The student has not typed the entries before firstIndex.
		claims = append(claims, c.safeClaim(safe, firstIndex, simplest(wins)))
	}
	for server, s := range c {
		for _, run := range c.runsAfter(s.Log, s.Log.commonPrefixLen(safe)) {
			firstHolder := c.holders(run.log)[0]
			if server == firstHolder { // All holders have this run, but its claim must appear only once.
				claims = append(claims, c.riskClaim(run.log, run.first, wins))
			}
		}
	}
	return claims
}

// entryRun stands for the entries of a log from the index first to the log's end.
type entryRun struct {
	log   Log
	first int
}

// runsAfter splits the entries of a log after an index into runs. The same servers hold all entries of a run.
func (c cluster) runsAfter(log Log, index int) []entryRun {
	var runs []entryRun
	first := index + 1
	for last := first; last <= len(log); last++ {
		endsRun := last == len(log) || !slices.Equal(c.holders(log[:last]), c.holders(log[:last+1]))
		if endsRun {
			runs = append(runs, entryRun{log: log[:last], first: first})
			first = last + 1
		}
	}
	return runs
}

// safeClaim explains why the entries of the safe prefix, from the index first on, are never lost. The claim links to
// the film of the example, although any winner would do.
func (c cluster) safeClaim(prefix Log, first int, example *election) Claim {
	claim := claimAboutEntries(prefix, first, verdictSafe, "can never be lost")
	claim.Film = example.filmName
	holders := c.holders(prefix)
	if len(holders) == len(c) {
		claim.Reasons = []string{"All logs agree up to there, so no later leader has anything else to put there."}
		return claim
	}
	claim.Reasons = []string{
		fmt.Sprintf("Entry %d of term %d is on %s, and every majority includes such a server.",
			len(prefix), prefix.lastTerm(), listNames(holders)),
		"Every other log is less up-to-date than that entry, so it gets no vote there.",
		"The next leader therefore has the entry, and can only spread it. So the same holds in every later election.",
	}
	return claim
}

// riskClaim judges the entries of a log from the index first on, which are not proved safe.
func (c cluster) riskClaim(log Log, first int, wins []*election) Claim {
	var keepers, erasers []*election // the wins of candidates with the entries, and without them
	for _, e := range wins {
		if c[e.candidate].Log.hasPrefix(log) {
			keepers = append(keepers, e)
		} else {
			erasers = append(erasers, e)
		}
	}
	if len(erasers) == 0 {
		claim := claimAboutEntries(log, first, verdictUndecided, "may or may not be safe")
		claim.Reasons = []string{
			"No winner of the next election deletes this part of the log.",
			"But a server without it has an entry of a later term, and might win after a repair that stops halfway.",
			"This page does not search those later elections.",
		}
		return claim
	}

	canCommit, commitReason := c.canStillCommit(log, keepers)
	fate := "can still be overwritten, and can never be committed"
	if canCommit {
		fate = "can still be overwritten, or committed"
	}
	eraser := simplest(erasers)
	lossReason := fmt.Sprintf("%s has no copy, and can win%s. It then overwrites what is on %s.",
		name(eraser.candidate), eraser.restartClause(), listNames(c.holders(log)))

	claim := claimAboutEntries(log, first, verdictLosable, fate)
	claim.Film = eraser.filmName
	claim.Reasons = []string{lossReason, commitReason}
	return claim
}

// canStillCommit reports whether the last entry of a log can be committed, which takes a leader that has the entry.
// keepers holds the played elections that a server with the entry has won.
func (c cluster) canStillCommit(log Log, keepers []*election) (canCommit bool, reason string) {
	if len(keepers) > 0 {
		keeper := simplest(keepers)
		return true, fmt.Sprintf("If instead a server with a copy wins, as %s can%s, it keeps that copy, "+
			"and commits it with an entry of its own term.", name(keeper.candidate), keeper.restartClause())
	}
	// No holder wins the next election. A holder can still win later, unless its log is behind the floor.
	floor := c.electionFloor()
	for _, holder := range c.holders(log) {
		if !c[holder].Log.isBehind(floor) {
			return true, fmt.Sprintf("No possible winner of the next election has a copy. "+
				"But repairs that stop halfway can make the voters’ logs less up-to-date. "+
				"Then %s can win a later election, and commit its copy.", name(holder))
		}
	}
	return false, "No server with a copy can win any later election: " +
		"too many logs stay more up-to-date, whatever a leader sends them."
}

// simplest picks the election to show as an example. It prefers an election for which no server has to restart.
// elections must not be empty.
func simplest(elections []*election) *election {
	for _, e := range elections {
		if !e.restartsFirst() {
			return e
		}
	}
	return elections[0]
}

// claimAboutEntries returns a claim, still without reasons, about the entries of a log from the index first on.
// Its text reads like "Entries 2–3 (term 4) can never be lost.", where the fate is the part after the parentheses.
func claimAboutEntries(log Log, first int, verdict Verdict, fate string) Claim {
	entries := nounAndSpan("Entry", "Entries", first, len(log))
	terms := nounAndSpan("term", "terms", int(log[first-1]), int(log.lastTerm()))
	claim := Claim{Verdict: verdict, Text: fmt.Sprintf("%s (%s) %s.", entries, terms, fate)}
	for index := first; index <= len(log); index++ {
		claim.Entries = append(claim.Entries, fmt.Sprintf("%d@%d", index, log[index-1]))
	}
	return claim
}
