package typedlogs

import "slices"

// This file numbers the logs that a server can have had on its way to the typed logs, so that the search in search.go
// can keep a set of logs in one machine word.
//
// An earlier log is a prefix of a typed log, perhaps followed by vanished entries: entries that no typed log holds,
// because later leaders have overwritten them. Logs can diverge but never join again, so the prefixes form a tree.
//
// Only a milestone gets a number. A milestone is the empty log, a whole typed log, or a prefix of a typed log that ends
// just before a new term. Any other prefix could grow to the next milestone without changing a vote.
//
// The milestones get the even numbers, from the least up-to-date to the most. So comparing two numbers compares the
// logs as a voter does. The odd number after a milestone stands for that milestone followed by any vanished entries.
// For the typed logs 1 1 3 and 1 1 4 4, the numbers are:
//
//	0  the empty log     1  only vanished entries
//	2  1 1               3  1 1, and vanished entries
//	4  1 1 3             5  1 1 3, and vanished entries
//	6  1 1 4 4           7  1 1 4 4, and vanished entries

// emptyLog is the number of the log with which every server begins.
const emptyLog = 0

// numbersPerMilestone counts the even number of a milestone, and the odd number after it.
const numbersPerMilestone = 2

func hasVanishedEntries(log int) bool { return log%2 == 1 }

func withVanishedEntries(log int) int { return log | 1 }

// tree describes the numbered logs. Its first three slices are indexed by the number of a log.
type tree struct {
	logs       []Log // the milestone, without any vanished entries
	prefixes   []set // the logs that a leader with this log can give to a follower, including this log
	alreadyHas []set // the prefixes that a follower with this log certainly has, so that receiving them changes nothing

	goals      []int    // the number of each server's typed log
	typedTerms []growth // for each term in the typed logs, oldest first, how its leader's log has grown
}

// growth holds the numbers of two logs: the log with which a leader wins, and its log at the end of its term.
type growth struct{ from, to int }

// tree numbers the logs of a cluster. It reports false if they need more numbers than a set can hold.
func (c cluster) tree() (t tree, fits bool) {
	all := c.milestones()
	if numbersPerMilestone*len(all) > setSize {
		return tree{}, false
	}
	for k, log := range all {
		t.addMilestone(log, all)
		isLastOfTerm := k+1 == len(all) || all[k+1].lastTerm() != log.lastTerm()
		if len(log) > 0 && isLastOfTerm {
			beforeTerm := log[:slices.Index(log, log.lastTerm())]
			t.typedTerms = append(t.typedTerms, growth{from: all.number(beforeTerm), to: all.number(log)})
		}
	}
	for _, s := range c {
		t.goals = append(t.goals, all.number(s.Log))
	}
	return t, true
}

// addMilestone adds the next even number and the next odd number. All less up-to-date milestones must have been added.
func (t *tree) addMilestone(log Log, all milestones) {
	var prefixes set
	for _, other := range all {
		if log.hasPrefix(other) {
			prefixes |= only(all.number(other))
		}
	}
	even := all.number(log)
	t.add(log, prefixes, prefixes)

	// If this milestone is several entries longer than its parent, it also stands for the unnumbered prefixes between
	// them. Vanished entries may follow such a prefix, so a follower with the odd number may lack the milestone's end.
	alreadyHas := prefixes
	if even != emptyLog {
		shorter := prefixes &^ only(even)
		parent := t.logs[shorter.highest()]
		if len(log) > len(parent)+1 {
			alreadyHas = shorter
		}
	}
	t.add(log, prefixes|only(withVanishedEntries(even)), alreadyHas)
}

func (t *tree) add(log Log, prefixes, alreadyHas set) {
	t.logs = append(t.logs, log)
	t.prefixes = append(t.prefixes, prefixes)
	t.alreadyHas = append(t.alreadyHas, alreadyHas)
}

// branchEnds returns the leaves of the tree as it is after the given count of typed terms. No log holds two of them.
// Each leaf ends in an entry of a typed log, so some server must keep it from then on.
func (t tree) branchEnds(termCount int) set {
	var ends set
	for _, g := range t.typedTerms[:termCount] {
		ends &^= t.prefixes[g.to]
		ends |= only(g.to)
	}
	return ends
}

// milestones holds distinct logs, from the least up-to-date to the most.
type milestones []Log

func (c cluster) milestones() milestones {
	all := milestones{Log{}}
	for _, s := range c {
		for k, term := range s.Log {
			isLastOfTerm := k+1 == len(s.Log) || s.Log[k+1] != term
			if isLastOfTerm {
				all = append(all, s.Log[:k+1])
			}
		}
	}
	slices.SortFunc(all, Log.compare)
	return slices.CompactFunc(all, slices.Equal)
}

// number returns the even number of a milestone.
func (all milestones) number(log Log) int {
	k, _ := slices.BinarySearchFunc(all, log, Log.compare)
	return numbersPerMilestone * k
}
