package typedlogs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file tells in words the history that search.go has found. The search yields a chain of reigns, one for each
// term. A reign names its leader, but gives each follower a set of possible logs, the follower's options. So this file
// first picks one option for each server and term, and then describes how the logs change.

// Event says what happens in one term of a history.
type Event struct {
	Term raft.Term `json:"term"`
	Text string    `json:"text"`
}

// history returns an event for each term that changes a log, oldest first. It walks backwards from the last reign,
// because only the logs at the end are known: they are the typed logs.
func (c cluster) history(t tree, last *reign) []Event {
	var events []Event
	current := slices.Clone(t.goals) // the number of each server's log at the end of the reign r
	for r := last; r.previous != nil; r = r.previous {
		var before, after []Log
		for server, log := range current {
			earlier := t.earlierLog(log, r.optionsAtElection(server))
			before = append(before, t.logs[earlier])
			after = append(after, t.logs[log])
			current[server] = earlier
		}
		if !slices.EqualFunc(before, after, slices.Equal) {
			events = append(events, Event{Term: r.term, Text: c.narrate(r.leader, before, after)})
		}
	}
	slices.Reverse(events)
	return events
}

// earlierLog picks the option with which a server began a term, given the log with which it ended that term.
// It prefers the longest prefix of that log, so that the server receives its entries as early as possible.
func (t tree) earlierLog(log int, options set) int {
	prefixes := options & t.prefixes[log]
	if prefixes != 0 {
		return prefixes.highest()
	}
	// No option is a prefix, so the leader has replaced entries. An option that already had the log would have stayed.
	var replaceable set
	for option := range options.all() {
		if !t.alreadyHas[option].has(log) {
			replaceable |= only(option)
		}
	}
	return replaceable.highest()
}

// narrate describes a term, given each server's log before and after it. Followers that change alike share a sentence.
func (c cluster) narrate(leader int, before, after []Log) string {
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
	kept := before.shared(after)
	change := ""
	if kept < len(after) {
		change = entriesAfter(after, kept)
	}
	if kept < len(before) {
		change += ", replacing the old " + entriesAfter(before, kept)
	}
	return change
}
