package raft

// This file has two rules that keep leadership stable. A first reading can skip it.
//
//   - A server that hears from a leader ignores candidates, so that one server cannot depose a
//     healthy leader (thesis §4.2.3).
//   - A leader that hears from no majority steps down (thesis §6.2). Its clients then try another
//     server, and its remaining followers may vote again.
//
// Without the second rule, the first could keep a useless leader in office. So Config.NoCheckQuorum
// disables both.

// hearsLeader reports whether this server is the leader, or has heard from the leader within the
// minimum election timeout. There is one exception. If the candidate is that same leader, it must
// have restarted or stepped down, so the result is false (hashicorp/raft 99125f5).
func (r *Raft) hearsLeader(candidate NodeID) bool {
	if r.cfg.NoCheckQuorum || r.leaderID == nobody || r.leaderID == candidate {
		return false
	}
	return r.state == Leader || r.electionElapsed < r.cfg.ElectionTicks
}

// quorumTimeouts is how long a leader waits for replies from a majority, in election timeouts. One
// timeout would be too short for a round trip on a slow link.
const quorumTimeouts = 5

// hasLostQuorum reports whether the leader must step down because no majority replies to it.
func (r *Raft) hasLostQuorum() bool {
	hasReplied := func(voter NodeID) bool {
		return voter == r.cfg.ID || r.repliedWithin(quorumTimeouts, r.leader.peers[voter])
	}
	return !r.cfg.NoCheckQuorum && !r.Configuration().majority(hasReplied)
}

// responsiveTimeouts is how long a follower may be silent before it counts as down, in election
// timeouts. A running follower replies to every heartbeat.
const responsiveTimeouts = 2

// isResponsive reports whether a follower seems to be running and reachable.
func (r *Raft) isResponsive(p *progress) bool { return r.repliedWithin(responsiveTimeouts, p) }

// repliedWithin reports whether a follower has replied within the given number of election
// timeouts. The replies of a follower that lost entries do not count.
func (r *Raft) repliedWithin(timeouts int, p *progress) bool {
	return !p.lostEntries && p.silentTicks < timeouts*r.cfg.ElectionTicks
}
