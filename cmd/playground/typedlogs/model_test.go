package typedlogs

import (
	"fmt"
	"slices"
	"strings"
)

// This file holds a tiny model of Raft, against which the tests check the answers. It shares no code with the answers
// or with package raft, so that a bug there cannot hide itself. explore_test.go plays the model in every possible way.

// model holds the log of each server. A log has one character for each entry, which is the entry's term. A digit is a
// term that a student can type, and a letter is a later term. So model{"113", "1"} has the logs 1 1 3 and 1.
type model []string

// String returns the logs as a student could type them.
func (m model) String() string {
	var rows []string
	for _, log := range m {
		rows = append(rows, fmt.Sprint(strings.Split(log, "")))
	}
	return strings.Join(rows, "\n")
}

// elects reports whether a majority would vote for a candidate with the given log.
func (m model) elects(candidate string) bool {
	votes := 0
	for _, voter := range m {
		if isUpToDate(candidate, voter) {
			votes++
		}
	}
	return 2*votes > len(m)
}

// isUpToDate reports whether a candidate's log is at least as up-to-date as a voter's (§5.4.1).
func isUpToDate(candidate, voter string) bool {
	if lastTermOf(candidate) != lastTermOf(voter) {
		return lastTermOf(candidate) > lastTermOf(voter)
	}
	return len(candidate) >= len(voter)
}

func lastTermOf(log string) byte {
	if log == "" {
		return '0'
	}
	return log[len(log)-1]
}

// afterReplication returns every cluster in which each server has received some prefix of a leader's log, or nothing.
// A prefix that a server already has changes nothing. Any other prefix becomes the server's whole log.
func (m model) afterReplication(leader string) []model {
	if len(m) == 0 {
		return []model{nil} // The only outcome is the empty cluster.
	}
	// Combine each outcome for the first server with each outcome for the others.
	first, others := m[0], m[1:]
	outcomes := []string{first}
	for length := 1; length <= len(leader); length++ {
		if !strings.HasPrefix(first, leader[:length]) {
			outcomes = append(outcomes, leader[:length])
		}
	}
	var all []model
	for _, rest := range others.afterReplication(leader) {
		for _, log := range outcomes {
			all = append(all, append(model{log}, rest...))
		}
	}
	return all
}

// clusterBounds describes the clusters that an exhaustive test covers.
type clusterBounds struct {
	servers int
	entries int // the greatest length of a log
	terms   int // the highest term
	// extraEntries is how much longer a log may grow while the model is played. Later leaders can cut it again.
	extraEntries int
}

func (b clusterBounds) String() string {
	return fmt.Sprintf("servers=%d,entries=%d,terms=%d,extraEntries=%d",
		b.servers, b.entries, b.terms, b.extraEntries)
}

// maxLength returns the greatest length of a log while the model is played.
func (b clusterBounds) maxLength() int { return b.entries + b.extraEntries }

// logs returns all logs within the bounds whose terms do not fall.
func (b clusterBounds) logs() []string {
	logs := []string{""}
	for term := 1; term <= b.terms; term++ {
		for k := 0; k < len(logs); k++ { // The loop also extends the logs that it appends.
			if len(logs[k]) < b.entries {
				logs = append(logs, logs[k]+fmt.Sprint(term))
			}
		}
	}
	return logs
}

// models returns all clusters within the bounds, each in only one order of its servers.
// Many of them cannot occur in Raft.
func (b clusterBounds) models() []model {
	var all []model
	var extend func(m model, logs []string)
	extend = func(m model, logs []string) {
		if len(m) == b.servers {
			all = append(all, m)
			return
		}
		for k, log := range logs { // Later servers get only logs[k:], which rules out the other orders.
			extend(append(slices.Clone(m), log), logs[k:])
		}
	}
	extend(nil, b.logs())
	return all
}
