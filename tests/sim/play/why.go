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
func (w *witness) whyRejected(e raft.Event, n sim.ServerState) string {
	if e.Rule == raft.RuleAppendMismatch {
		return whyMismatch(e, w.arrivals[n.Number].before)
	}
	_, lastTerm := lastEntry(n)
	hasOtherVote := e.Rule == raft.RuleVoteRefused && n.Vote != "" && n.Vote != e.Peer
	_, isCast := w.findVote(n.Name, string(n.Vote), n.Term)
	switch {
	case e.Rule == raft.RuleLeaderKnown && n.Role == "leader":
		return fmt.Sprintf("%s ignored %s while it was the leader", n.Name, e.Peer)
	case e.Rule == raft.RuleLeaderKnown:
		return fmt.Sprintf("%s ignores %s: it has just heard from its leader", n.Name, e.Peer)
	case e.Rule == raft.RulePreVoteDeferred && e.State == raft.PreCandidate:
		return fmt.Sprintf("%s refuses %s's pre-vote: both ask at once with equal logs, and the voter with the lower ID goes first", n.Name, e.Peer)
	case e.Rule == raft.RulePreVoteDeferred:
		return fmt.Sprintf("%s refuses %s's pre-vote: slow disks may still be saving the votes of term %d, or %[2]s is no voter", n.Name, e.Peer, n.Term)
	case hasOtherVote && isCast:
		return fmt.Sprintf("%s does not vote for %s: it has voted for %s in term %d", n.Name, e.Peer, n.Vote, n.Term)
	case lastTerm > e.Of:
		return fmt.Sprintf("%s does not vote for %s: its own last entry is of term %d, but %[2]s's is of term %[4]d", n.Name, e.Peer, lastTerm, e.Of)
	case isBehind(e, n):
		return fmt.Sprintf("%s does not vote for %s: both last entries are of term %d, and its own log is longer", n.Name, e.Peer, lastTerm)
	case hasOtherVote:
		return fmt.Sprintf("%s does not vote for %s: its votedFor is still %s, although it has cast no such vote in term %d", n.Name, e.Peer, n.Vote, n.Term)
	case e.Rule == raft.RuleVoteRefused:
		return fmt.Sprintf("%s does not vote for %s, although its votedFor names no other server, and %[2]s's log is not behind", n.Name, e.Peer)
	}
	return ""
}

// whyMismatch explains a failed consistency check, given the follower's state when the request arrived. It returns ""
// if the logs match. The event's account then says so.
func whyMismatch(e raft.Event, n sim.ServerState) string {
	last, _ := lastEntry(n)
	own := termAt(n.Log, e.Index)
	switch {
	case e.Index > last:
		return fmt.Sprintf("%s rejects AppendEntries: the new entries follow entry %d, and its log ends at %d", n.Name, e.Index, last)
	case own != e.Of:
		return fmt.Sprintf("%s rejects AppendEntries: the new entries follow entry %d of term %d, and its own entry %[2]d is of term %[4]d", n.Name, e.Index, e.Of, own)
	}
	return ""
}

// whyWaiting explains what each server is waiting for. It covers only servers at which one of the
// events happened.
func (w *witness) whyWaiting(servers []sim.ServerState, events []Event) (all []string) {
	for k, n := range servers {
		if !slices.ContainsFunc(events, func(e Event) bool { return e.At == k+1 }) {
			continue
		}
		say := func(format string, args ...any) { all = append(all, n.Name+" "+fmt.Sprintf(format, args...)) }
		switch n.Role {
		case "pre-candidate":
			say("has %d of the %d pre-votes that it needs", n.Votes, n.Quorum)
		case "candidate":
			say("%s", w.whyNotElected(n))
		case "follower":
			if why := whyNoReply(n, events); why != "" {
				say("%s", why)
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

// whyNotElected explains what a candidate is waiting for.
func (w *witness) whyNotElected(n sim.ServerState) string {
	own, isCast := w.findVote(n.Name, n.Name, n.Term)
	isDurable := n.Disk.Term == n.Term && n.Disk.Vote == n.Vote
	switch {
	case isCast && !isDurable && own.isSent:
		return "has requested votes, although its own vote is not durable"
	case isCast && !isDurable:
		return "requests votes once its own vote is durable"
	case n.Votes >= majorityOf(n):
		return fmt.Sprintf("is still a candidate, although it has counted the votes of %d of %d servers", n.Votes, len(n.Voters))
	}
	return fmt.Sprintf("has counted %d of the %d votes that it needs", n.Votes, n.Quorum)
}

// whyNoReply explains what has become of the last message that a follower received in a step, if the follower's disk
// lags. Otherwise it returns "".
func whyNoReply(n sim.ServerState, events []Event) string {
	var request, reply Event
	for _, e := range events {
		if e.At == n.Number && e.Kind == string(sim.Received) {
			request, reply = e, Event{}
		} else if e.About != 0 && e.About == request.ID {
			reply = e
		}
	}
	needsDisk := request.Label == "RequestVote" || request.Label == "AppendEntries"
	switch {
	case !n.Disk.Lags || !needsDisk || strings.Contains(reply.Text, "refused"):
		return ""
	case reply.ID != 0:
		return "has replied, although its state is not synced to disk"
	}
	return "replies once its state is synced to disk"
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
	for i := own; i > n.Commit; i-- {
		count, voters := countReplicas(n, i)
		if count >= n.Quorum && n.Log[i-1].Term < n.Term {
			all = append(all, fmt.Sprintf("entry %d is on %d of %d servers, but it is of term %d: a leader of term %d does not commit it by counting replicas", i, count, voters, n.Log[i-1].Term, n.Term))
			break
		}
	}
	if n.Log[own-1].Term < n.Term {
		return append(all, fmt.Sprintf("%s has no entry of its own term %d, so it may not commit entry %d", n.Name, n.Term, own))
	}
	count, voters := countReplicas(n, own)
	if count >= n.Quorum {
		return append(all, fmt.Sprintf("entry %d is on %d of %d servers, as far as %s knows, but %[4]s has not committed it", own, count, voters, n.Name))
	}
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
