package typedlogs

import (
	"fmt"

	"dbdb/tests/sim/play"
)

// This file formats the servers, the entries and the ranges that the answers mention.

// name returns the name of a server in scripts and answers. Server 0 is "n1".
func name(server int) string { return fmt.Sprintf("n%d", server+1) }

func names(servers []int) []string {
	var all []string
	for _, server := range servers {
		all = append(all, name(server))
	}
	return all
}

// listNames names servers for a sentence, as in "n1, n2 and n4".
func listNames(servers []int) string { return play.Listed(names(servers)) }

// span formats an inclusive range, as in "4–6" or "4". An empty range yields "".
func span(first, last int) string {
	switch {
	case first > last:
		return ""
	case first == last:
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d–%d", first, last)
}

// nounAndSpan puts the fitting noun before a range that is not empty, as in "term 4" or "terms 4–6".
func nounAndSpan(singular, plural string, first, last int) string {
	if first == last {
		return singular + " " + span(first, last)
	}
	return plural + " " + span(first, last)
}

// entriesAfter names the entries of a log after an index, as in "entry 4" or "entries 4–6".
func entriesAfter(log Log, index int) string {
	return nounAndSpan("entry", "entries", index+1, len(log))
}

// describeLastEntry names the last entry of a log, as in "entry 4 (term 2)".
func describeLastEntry(log Log) string {
	return fmt.Sprintf("entry %d (term %d)", len(log), log.lastTerm())
}
