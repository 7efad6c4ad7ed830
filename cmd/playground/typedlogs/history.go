package typedlogs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file tells in words the history that search.go has found. That history names the leader of each term, but gives
// each follower a set of possible logs (see possiblelogs.go). So this file first picks one log for each server and
// term, and then describes how the logs change.

// Event says what happens in one term of a history.
type Event struct {
	Term raft.Term `json:"term"`
	Text string    `json:"text"`
}

// events returns an event for each term of a complete history that changes a log, oldest first. It walks backwards,
// because only the logs at the end are known: they are the typed logs.
func (c cluster) events(complete *history, tree *logTree) []Event {
	var events []Event
	logs := slices.Clone(tree.typedLogs) // the log of each server at the end of h
	for h := complete; h.earlier != nil; h = h.earlier {
		var before, after []Log
		for server, logAtEnd := range logs {
			possible := h.earlier.state.logs.atElection(server, h.last)
			logAtStart := pickLogAtStart(possible, logAtEnd, tree)
			before = append(before, tree.milestone(logAtStart))
			after = append(after, tree.milestone(logAtEnd))
			logs[server] = logAtStart
		}
		if !slices.EqualFunc(before, after, slices.Equal) {
			events = append(events, Event{Term: h.last.term, Text: c.narrate(h.last.leader, before, after)})
		}
	}
	slices.Reverse(events)
	return events
}

// pickLogAtStart picks, among the logs with which a server can have begun a term, a log that can turn into logAtEnd.
// It prefers the longest prefix of logAtEnd, so that the server receives its entries as early as possible.
func pickLogAtStart(possible logSet, logAtEnd logID, tree *logTree) logID {
	prefixes := possible.intersect(tree.prefixes(logAtEnd))
	if !prefixes.isEmpty() {
		return prefixes.highest() // A longer prefix is more up-to-date, and so has a higher ID.
	}
	// No possible log is a prefix, so the leader has replaced entries. The server cannot have begun with logAtEnd and
	// further entries, because a follower deletes nothing when it receives entries that it already has.
	var conflicting logSet
	for log := range possible.all() {
		if !tree.certainPrefixes(log).has(logAtEnd) {
			conflicting.add(log)
		}
	}
	return conflicting.highest()
}

// narrate describes a term, given each server's log before and after it. Followers that change alike share a sentence.
func (c cluster) narrate(leader int, before, after []Log) string {
	// The search records only some votes, so the sentence names every server whose log allows a vote for the leader.
	voters := c.where(func(server int) bool { return !before[leader].isBehind(before[server]) })
	appended := cmp.Or(describeChange(before[leader], after[leader]), "nothing")
	election := fmt.Sprintf("%s wins with the votes of %s, and appends %s.", name(leader), listNames(voters), appended)

	var changes []string // the distinct changes, in the order of their first receivers
	receivers := map[string][]int{}
	for server := range c {
		change := describeChange(before[server], after[server])
		if server == leader || change == "" {
			continue
		}
		if receivers[change] == nil {
			changes = append(changes, change)
		}
		receivers[change] = append(receivers[change], server)
	}
	if len(changes) == 0 {
		return election + " No follower receives anything."
	}
	sentences := []string{election}
	for _, change := range changes {
		sentences = append(sentences, fmt.Sprintf("It sends %s %s.", listNames(receivers[change]), change))
	}
	return strings.Join(sentences, " ")
}

// describeChange returns words such as "entries 2–3, replacing the old entry 2", or "" if the log stays the same.
func describeChange(before, after Log) string {
	kept := before.commonPrefixLen(after)
	change := ""
	if kept < len(after) {
		change = entriesAfter(after, kept)
	}
	if kept < len(before) {
		change += ", replacing the old " + entriesAfter(before, kept)
	}
	return change
}
