package typedlogs

import (
	"slices"

	"dbdb/raft"
)

// This file gives a small ID to each log that a server can have had on its way to the typed logs, so that the search
// in search.go can keep a set of logs in one machine word.
//
// An earlier log is a prefix of a typed log, perhaps followed by vanished entries: entries that no typed log holds,
// because later leaders have overwritten them. Logs can diverge but never join again, so the prefixes form a tree.
//
// Only a milestone gets an ID. A milestone is the empty log, a whole typed log, or a prefix of a typed log that ends
// just before a new term. Any other prefix could grow to the next milestone without changing a vote.
//
// The milestones get the even IDs, from the least up-to-date to the most. So comparing two even IDs compares the logs
// as a voter does. The odd ID after a milestone stands for that milestone followed by any vanished entries.
// For the typed logs 1 1 3 and 1 1 4 4, the IDs are:
//
//	0  the empty log     1  only vanished entries
//	2  1 1               3  1 1, and vanished entries
//	4  1 1 3             5  1 1 3, and vanished entries
//	6  1 1 4 4           7  1 1 4 4, and vanished entries

// logID stands for a log. An even ID is a milestone, and an odd ID also has vanished entries.
type logID int

const emptyLog logID = 0

const idsPerMilestone = 2 // an even ID, and the odd ID after it

func (id logID) hasVanishedEntries() bool { return id%2 == 1 }

func (id logID) withVanishedEntries() logID { return id | 1 }

// logsNotAheadOf returns the logs with which a server votes for a candidate that has the given log.
func logsNotAheadOf(candidate logID) logSet { return setUpTo(candidate) }

// logTree holds what the search must know about the typed logs.
type logTree struct {
	nodes      []treeNode  // indexed by logID
	typedLogs  []logID     // indexed by server
	typedTerms []typedTerm // oldest first
}

// treeNode describes the log with one ID. The methods of logTree with the same names explain the fields.
type treeNode struct {
	milestone       Log
	prefixes        logSet
	certainPrefixes logSet
}

// typedTerm is a term that occurs in a typed log, with what the typed logs reveal about the term's leader.
type typedTerm struct {
	term          raft.Term
	logAtElection logID // everything before the term's first entry
	logAtEnd      logID // the longest milestone that ends in this term
}

// milestone returns the entries of a log, without any vanished entries.
func (t *logTree) milestone(id logID) Log { return t.nodes[id].milestone }

// prefixes returns the logs that a leader with the given log can send to a follower, including that log itself.
func (t *logTree) prefixes(id logID) logSet { return t.nodes[id].prefixes }

// certainPrefixes returns the prefixes that a follower with the given log is sure to have, so that receiving them
// changes nothing. They differ from prefixes only for a log with vanished entries (see addMilestone).
func (t *logTree) certainPrefixes(id logID) logSet { return t.nodes[id].certainPrefixes }

// leavesAfter returns the leaves of the tree as it is after the given number of typed terms. No leaf is a prefix of
// another. Each leaf ends in an entry of a typed log, so some server must keep that leaf from then on.
func (t *logTree) leavesAfter(typedTermsDone int) logSet {
	var leaves logSet
	for _, typed := range t.typedTerms[:typedTermsDone] {
		leaves = leaves.minus(t.prefixes(typed.logAtEnd))
		leaves.add(typed.logAtEnd)
	}
	return leaves
}

// newLogTree builds the tree of a cluster's logs. It reports false if they need more IDs than a set can hold.
func newLogTree(c cluster) (t *logTree, fits bool) {
	all := milestonesOf(c)
	if idsPerMilestone*len(all) > setCapacity {
		return nil, false
	}
	t = &logTree{}
	for k, log := range all {
		t.addMilestone(log, all)
		term := log.lastTerm()
		isLastOfTerm := k+1 == len(all) || all[k+1].lastTerm() != term
		if len(log) > 0 && isLastOfTerm {
			beforeTerm := log[:slices.Index(log, term)]
			typed := typedTerm{term: term, logAtElection: all.id(beforeTerm), logAtEnd: all.id(log)}
			t.typedTerms = append(t.typedTerms, typed)
		}
	}
	for _, s := range c {
		t.typedLogs = append(t.typedLogs, all.id(s.Log))
	}
	return t, true
}

// addMilestone adds the nodes for the next even ID and the next odd ID. All less up-to-date milestones must have been
// added.
func (t *logTree) addMilestone(log Log, all milestones) {
	id := all.id(log)
	var prefixes logSet
	for _, other := range all {
		if log.hasPrefix(other) {
			prefixes.add(all.id(other))
		}
	}
	even := treeNode{milestone: log, prefixes: prefixes, certainPrefixes: prefixes}

	odd := even
	odd.prefixes.add(id.withVanishedEntries())
	// If this milestone is several entries longer than its parent, it also stands for the prefixes between them,
	// which have no IDs. Vanished entries may follow such a prefix, so a follower with the odd ID may lack the
	// milestone's last entries.
	if id != emptyLog {
		ancestors := prefixes.minus(setOf(id))
		parent := t.milestone(ancestors.highest())
		if len(log) > len(parent)+1 {
			odd.certainPrefixes = ancestors
		}
	}
	t.nodes = append(t.nodes, even, odd)
}

// milestones holds distinct logs, from the least up-to-date to the most.
type milestones []Log

func milestonesOf(c cluster) milestones {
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

// id returns the even ID of a log, which must be a milestone.
func (all milestones) id(log Log) logID {
	k, _ := slices.BinarySearchFunc(all, log, Log.compare)
	return logID(idsPerMilestone * k)
}
