package typedlogs

import "slices"

// This file proves what holds in all future elections: which entries every leader will have, and which servers can never
// lead. It needs only the logs. Crashed servers count like the others, because they may restart.

// safePrefix returns the longest prefix of any log for which isSafe holds. No leader ever deletes its entries.
func (c cluster) safePrefix() Log {
	var longest Log
	for _, s := range c {
		for length := len(longest) + 1; length <= len(s.Log); length++ {
			if c.isSafe(s.Log[:length]) {
				longest = s.Log[:length]
			}
		}
	}
	return longest
}

// isSafe reports whether the servers that lack a prefix are too few for a majority, and are all behind that prefix.
//
// Such a server cannot win, because it needs a vote from a server that has the prefix, and is refused. So the next
// leader has the prefix, and deletes it nowhere. A follower that receives only a part of the prefix is still behind.
// The condition thus holds again after that leader's term, and by induction for ever.
//
// A majority of copies is not enough. In the logs 1 2, 1 2 and 1 3, the third server can win, and overwrite entry 2.
func (c cluster) isSafe(prefix Log) bool {
	lacking := 0
	for _, s := range c {
		if s.Log.hasPrefix(prefix) {
			continue
		}
		if !s.Log.isBehind(prefix) {
			return false
		}
		lacking++
	}
	return lacking < c.quorum()
}

// electionFloor returns a log such that a server whose log stays behind it can never win an election.
//
// To win the next election, a candidate must be as up-to-date as a majority. So the floor begins as the most up-to-date
// log of the least up-to-date majority. But the floor can sink. If the logs at or above the floor diverge, their servers
// can win in turn, and replace each other's entries. A repair that stops after one entry leaves a follower with only
// the first entry of a branch, and that log may be behind the floor.
//
// For example, the floor of the logs 2, 1 1 3 and 1 4 begins as 1 1 3. The second server can win, and cut the third log
// to 1 1. The first server is then ahead of the third, and can win with its vote.
//
// The floor stops sinking when no branch begins behind it, because no leader deletes the entries before the branches.
func (c cluster) electionFloor() Log {
	var logs []Log
	for _, s := range c {
		logs = append(logs, s.Log)
	}
	slices.SortFunc(logs, Log.compare)
	floor := logs[c.quorum()-1]
	for {
		lower := lowerFloor(floor, logs)
		if !lower.isBehind(floor) {
			return floor
		}
		floor = lower
	}
}

// lowerFloor returns how far one round of partial repairs can lower the floor. The electable logs, which are not behind
// the floor, share a prefix, and each continues with its own branch. A repair can leave a follower with that prefix and
// the first entry of a branch. The result is the least up-to-date such log, or the floor if no such log is behind it.
func lowerFloor(floor Log, logs []Log) Log {
	var electable []Log
	common := len(floor) // the length of the prefix that all electable logs share with the floor
	for _, log := range logs {
		if !log.isBehind(floor) {
			electable = append(electable, log)
			common = min(common, log.commonPrefixLen(floor))
		}
	}
	lowest := floor
	for _, log := range electable {
		if len(log) == common {
			continue // This log has no branch.
		}
		branchStart := log[:common+1]
		if branchStart.isBehind(lowest) {
			lowest = branchStart
		}
	}
	return lowest
}
