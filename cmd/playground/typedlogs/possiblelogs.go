package typedlogs

// This file tracks which logs each server can have during a history, as the search in search.go builds that history.
//
// The search does not choose what each follower receives in a term, because those choices would multiply. Instead it
// keeps, for each server, the set of all logs that the server can have by now. Replication adds logs to that set.
// A vote removes the logs with which the voter would have refused, and a leader keeps only one log.
//
// For example, these terms lead to the typed logs [1], [1 2] and [1 3]:
//
//	term  leader  voter   n1 can have   n2 can have   n3 can have
//	1     n1      n2      [1]           [] [1]        [] [1]
//	2     n2      n1      [1] [1 2]     [1 2]         [] [1] [1 2]
//	3     n3      n1      [1] [1 3]     [1 2] [1 3]   [1 3]
//
// In term 3, n1 votes for a candidate with the log [1]. So n1 cannot have received [1 2], and that log leaves its set.

// possibleLogs holds the set of each server. The invariant is that the sets are independent: pick any one log from each
// set, and the leaders and voters so far can produce exactly those logs.
//
// It is an array rather than a slice, so that it can be a part of a map's key.
type possibleLogs [maxServers]logSet

// playTerm updates the sets for a term: first for its election, and then for whatever its leader may have sent.
func (logs *possibleLogs) playTerm(next leadership, tree *logTree) {
	for server := range tree.typedLogs {
		if server == next.leader {
			logs[server] = setOf(next.logAtEnd)
			continue
		}
		atElection := logs.atElection(server, next)
		logs[server] = afterReplication(atElection, next.logAtEnd, tree)
	}
}

// atElection returns the possible logs that a server has left once it has run or voted in the next election.
func (logs *possibleLogs) atElection(server int, next leadership) logSet {
	switch {
	case server == next.leader:
		return setOf(next.logAtElection)
	case next.restrictedVoters.has(server):
		return logs[server].intersect(logsNotAheadOf(next.logAtElection))
	}
	return logs[server]
}

// afterReplication returns a follower's possible logs once it may have received any prefix of the leader's log, or
// nothing. A prefix that the follower already has deletes no entry. Any other prefix becomes the follower's whole log.
func afterReplication(before logSet, leaderLog logID, tree *logTree) logSet {
	sendable := tree.prefixes(leaderLog)
	after := before
	for log := range before.all() {
		newToFollower := sendable.minus(tree.certainPrefixes(log))
		after = after.union(newToFollower)
	}
	return after
}
