package typedlogs

import (
	"cmp"

	"dbdb/raft"
)

// This file defines a log, and the two ways to compare logs: by their common prefix, and by which is more up-to-date.

// Log holds the term of each entry, so the entry at index i is element i-1. Commands are left out, because an index
// and a term identify an entry (§5.3).
type Log []raft.Term

// lastTerm returns the term of the last entry, or 0 for an empty log.
func (l Log) lastTerm() raft.Term {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1]
}

func (l Log) commonPrefixLen(other Log) int {
	length := 0
	for length < min(len(l), len(other)) && l[length] == other[length] {
		length++
	}
	return length
}

func (l Log) hasPrefix(prefix Log) bool { return l.commonPrefixLen(prefix) == len(prefix) }

// compare orders logs from the least up-to-date to the most: by their last terms, and then by their lengths (§5.4.1).
func (l Log) compare(other Log) int {
	return cmp.Or(cmp.Compare(l.lastTerm(), other.lastTerm()), cmp.Compare(len(l), len(other)))
}

// isBehind reports whether l is less up-to-date than the other log. A server refuses its vote to a candidate whose log
// is behind its own.
func (l Log) isBehind(other Log) bool { return l.compare(other) < 0 }
