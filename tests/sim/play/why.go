package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file explains to the playground's user why something did not happen: why a server rejected a
// request, or what a server is waiting for.

// rejections are the rules that whyRejected explains.
var rejections = []raft.Rule{
	raft.RuleVoteRefused, raft.RulePreVoteRefused, raft.RulePreVoteDeferred, raft.RuleLeaderKnown, raft.RuleAppendMismatch,
}

// whyRejected explains a rejection, given the state of the rejecting server n at that moment. It
// returns "" if it has no explanation.
func whyRejected(e raft.Event, n sim.ServerState) string {
	last := raft.Index(len(n.Log))
	var lastTerm raft.Term
	if last > 0 {
		lastTerm = n.Log[last-1].Term
	}
	switch {
	case e.Rule == raft.RuleLeaderKnown && n.Role == "leader":
		return fmt.Sprintf("%s ignored %s while it was the leader", n.Name, e.Peer)
	case e.Rule == raft.RuleLeaderKnown:
		return fmt.Sprintf("%s ignores %s: it has just heard from its leader", n.Name, e.Peer)
	case e.Rule == raft.RulePreVoteDeferred && e.State == raft.PreCandidate:
		return fmt.Sprintf("%s refuses %s's pre-vote: both ask at once with equal logs, and the voter with the lower ID goes first", n.Name, e.Peer)
	case e.Rule == raft.RulePreVoteDeferred:
		return fmt.Sprintf("%s refuses %s's pre-vote: slow disks may still be saving the votes of term %d, or %[2]s is no voter", n.Name, e.Peer, n.Term)
	case e.Rule == raft.RuleAppendMismatch && e.Index > last:
		return fmt.Sprintf("%s rejects AppendEntries: the new entries follow entry %d, and its log ends at %d", n.Name, e.Index, last)
	case e.Rule == raft.RuleAppendMismatch:
		return fmt.Sprintf("%s rejects AppendEntries: the new entries follow entry %d of term %d, and its own entry %[2]d is of term %[4]d", n.Name, e.Index, e.Of, n.Log[e.Index-1].Term)
	case e.Rule == raft.RuleVoteRefused && n.Vote != "" && n.Vote != e.Peer:
		return fmt.Sprintf("%s does not vote for %s: it has voted for %s in term %d", n.Name, e.Peer, n.Vote, n.Term)
	case lastTerm > e.Of:
		return fmt.Sprintf("%s does not vote for %s: its own last entry is of term %d, but %[2]s's is of term %[4]d", n.Name, e.Peer, lastTerm, e.Of)
	case lastTerm == e.Of && last > e.Index:
		return fmt.Sprintf("%s does not vote for %s: both last entries are of term %d, and its own log is longer", n.Name, e.Peer, lastTerm)
	}
	return ""
}

// whyWaiting explains what each server is waiting for. It covers only servers at which one of the
// events happened.
func whyWaiting(servers []sim.ServerState, events []Event) (all []string) {
	for k, n := range servers {
		if !slices.ContainsFunc(events, func(e Event) bool { return e.At == k+1 }) {
			continue
		}
		say := func(format string, args ...any) { all = append(all, n.Name+" "+fmt.Sprintf(format, args...)) }
		switch n.Role {
		case "pre-candidate":
			say("has %d of the %d pre-votes that it needs", n.Votes, n.Quorum)
		case "candidate":
			if n.Disk.Lags {
				say("requests votes once its own vote is durable")
			} else {
				say("has received %d of the %d votes that it needs", n.Votes, n.Quorum)
			}
		case "follower":
			if n.Disk.Lags {
				say("replies once its state is synced to disk")
			}
		case "leader":
			all = append(all, whyUncommitted(n)...)
			commits := func(e Event) bool { return e.At == k+1 && e.Rule == string(raft.RuleCommit) }
			if unaware := unawareFollowers(n, servers); len(unaware) > 0 && slices.ContainsFunc(events, commits) {
				all = append(all, fmt.Sprintf("%s: the next message from %s says that entry %d is committed", strings.Join(unaware, ", "), n.Name, n.Commit))
			}
		}
	}
	return all
}

// whyUncommitted explains why a leader has uncommitted entries. The commit index can advance only once
// a majority has an entry of the leader's own term (§5.4.2).
func whyUncommitted(n sim.ServerState) (all []string) {
	// own becomes the first uncommitted index of the leader's term, or else the last index of the log.
	own := n.Commit
	for own < raft.Index(len(n.Log)) && (own == n.Commit || n.Log[own-1].Term < n.Term) {
		own++
	}
	if own == n.Commit {
		return nil
	}
	for i := own - 1; i > n.Commit; i-- {
		if count, voters := countReplicas(n, i); count >= n.Quorum {
			all = append(all, fmt.Sprintf("entry %d is on %d of %d servers, but it is of term %d: a leader of term %d does not commit it by counting replicas", i, count, voters, n.Log[i-1].Term, n.Term))
			break
		}
	}
	count, voters := countReplicas(n, own)
	return append(all, fmt.Sprintf("entry %d is on %d of %d servers, as far as %s knows: committing it takes a quorum of %d", own, count, voters, n.Name, n.Quorum))
}

// countReplicas returns how many voters have entry i on disk, as far as the leader knows, and the total
// number of voters.
func countReplicas(leader sim.ServerState, i raft.Index) (count, voters int) {
	if leader.Voter {
		voters++
		if raft.Index(len(leader.Disk.Log)) >= i {
			count++
		}
	}
	for _, p := range leader.Peers {
		if p.Voter {
			voters++
			if p.Match >= i {
				count++
			}
		}
	}
	return count, voters
}

// unawareFollowers names the followers that have the leader's last committed entry but do not yet know
// that it is committed. It leaves out a removed server, to which the leader sends nothing more.
func unawareFollowers(leader sim.ServerState, servers []sim.ServerState) (names []string) {
	i := int(leader.Commit)
	for _, n := range servers {
		isBehind := n.Role == "follower" && n.Term == leader.Term && n.Commit < leader.Commit
		isPeer := slices.ContainsFunc(leader.Peers, func(p sim.PeerState) bool { return string(p.Name) == n.Name })
		if isBehind && isPeer && len(n.Log) >= i && n.Log[i-1] == leader.Log[i-1] {
			names = append(names, n.Name)
		}
	}
	return names
}
