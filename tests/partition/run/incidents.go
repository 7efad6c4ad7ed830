package run

import (
	"maps"
	"regexp"
	"slices"
	"strconv"

	"dbdb/raft"
	"dbdb/tests/partition/history"
)

// This file counts what the cluster has gone through. The nemesis reports what its faults have done, and the nodes'
// logs show the changes of leader.

// Count records an incident that has just happened. It ignores history.NoIncident.
func (r *Run) Count(incident history.Incident) {
	if incident == history.NoIncident {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.incidents[incident]++
}

// allIncidents returns the counts of a run that has stopped.
func (r *Run) allIncidents() map[history.Incident]int {
	var logs []string
	for node := range r.Size {
		logs = append(logs, r.backend.Log(node))
	}
	counts := maps.Clone(r.incidents)
	counts[history.LeaderChange] = countLeaderChanges(logs)
	return counts
}

// wonElection matches the line that a node logs when it becomes the leader, and captures the term.
var wonElection = regexp.MustCompile(` term=(\d+) rule="` + string(raft.RuleWonElection) + `,`)

// countLeaderChanges counts the elections whose winner is not the winner of the previous election. It gets each node's
// log. The clients' responses would not do, because they miss a leader that acknowledges no write.
func countLeaderChanges(logs []string) (changes int) {
	winners := map[int]int{} // the node that has won each term
	for node, log := range logs {
		for _, match := range wonElection.FindAllStringSubmatch(log, -1) {
			term, _ := strconv.Atoi(match[1]) // The pattern admits only digits.
			winners[term] = node
		}
	}
	terms := slices.Sorted(maps.Keys(winners))
	for k := 1; k < len(terms); k++ {
		if winners[terms[k]] != winners[terms[k-1]] {
			changes++
		}
	}
	return changes
}
