package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// refusals are the rules that whyNot explains.
var refusals = []raft.Rule{raft.RuleVoteRefused, raft.RulePreVoteRefused, raft.RuleLeaderKnown, raft.RuleAppendMismatch}

// whyNot explains a refusal, with the server as it was at that moment.
func whyNot(e raft.Event, n sim.ServerState) string {
	last, lastTerm := raft.Index(len(n.Log)), raft.Term(0)
	if last > 0 {
		lastTerm = n.Log[last-1].Term
	}
	switch {
	case e.Rule == raft.RuleLeaderKnown && n.Role == "leader":
		return fmt.Sprintf("%s ignored %s while it was the leader", n.Name, e.Peer)
	case e.Rule == raft.RuleLeaderKnown:
		return fmt.Sprintf("%s ignores %s: it has just heard from its leader", n.Name, e.Peer)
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

// whyNotYet explains what the servers of some events wait for.
func whyNotYet(servers []sim.ServerState, events []Event) (all []string) {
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
				say("has %d of the %d votes that it needs", n.Votes, n.Quorum)
			}
		case "follower":
			if n.Disk.Lags {
				say("replies once its state is synced to disk")
			}
		case "leader":
			all = append(all, whyUncommitted(n)...)
			commits := func(e Event) bool { return e.At == k+1 && e.Rule == string(raft.RuleCommit) }
			if unaware := unawareOf(n, servers); len(unaware) > 0 && slices.ContainsFunc(events, commits) {
				all = append(all, fmt.Sprintf("%s: the next message from %s says that entry %d is committed", strings.Join(unaware, ", "), n.Name, n.Commit))
			}
		}
	}
	return all
}

// whyUncommitted explains why a leader has not committed its log. It commits the first entry of its
// term, and all before it, once a majority has that one.
func whyUncommitted(n sim.ServerState) (all []string) {
	own := n.Commit
	for own < raft.Index(len(n.Log)) && (own == n.Commit || n.Log[own-1].Term < n.Term) {
		own++
	}
	if own == n.Commit {
		return nil
	}
	for i := own - 1; i > n.Commit; i-- {
		if has, of := copies(n, i); has >= n.Quorum {
			all = append(all, fmt.Sprintf("entry %d is on %d of %d servers, but it is of term %d: a leader of term %d does not commit it by counting replicas", i, has, of, n.Log[i-1].Term, n.Term))
			break
		}
	}
	has, of := copies(n, own)
	return append(all, fmt.Sprintf("entry %d is on %d of %d servers, as far as %s knows: committing it takes a quorum of %d", own, has, of, n.Name, n.Quorum))
}

// copies counts the voters that have an entry on their disks, as far as the leader knows.
func copies(leader sim.ServerState, i raft.Index) (has, of int) {
	if leader.Voter {
		of++
		if raft.Index(len(leader.Disk.Log)) >= i {
			has++
		}
	}
	for _, p := range leader.Peers {
		if p.Voter {
			of++
			if p.Match >= i {
				has++
			}
		}
	}
	return has, of
}

// unawareOf names the followers that have the leader's last committed entry and do not know that it
// is committed.
func unawareOf(leader sim.ServerState, servers []sim.ServerState) (names []string) {
	i := int(leader.Commit)
	for _, n := range servers {
		if n.Role == "follower" && n.Term == leader.Term && n.Commit < leader.Commit && len(n.Log) >= i && n.Log[i-1] == leader.Log[i-1] {
			names = append(names, n.Name)
		}
	}
	return names
}
