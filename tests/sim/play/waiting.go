package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file explains to the playground's user what a server is waiting for after a command: votes, its
// disk, or the replies that let it commit.

// WhyWaiting explains what each server is waiting for. It covers only servers at which one of the command's
// events happened.
func (w *Witness) WhyWaiting(servers []sim.ServerState, events []Event) []Account {
	var all []Account
	for _, n := range servers {
		isInvolved := slices.ContainsFunc(events, func(e Event) bool { return e.At == n.Number })
		if !isInvolved {
			continue
		}
		switch n.Role {
		case rolePreCandidate:
			all = append(all, Account{Text: fmt.Sprintf("%s has %d of the %d pre-votes that it needs", n.Name, n.Votes, n.Quorum)})
		case roleCandidate:
			all = append(all, w.whyNotElected(n))
		case roleFollower:
			all = append(all, whyNoReply(n, events))
		case roleLeader:
			all = append(all, whyUncommitted(n)...)
			all = append(all, Account{Text: whyFollowersLag(n, servers, events)})
		}
	}
	return slices.DeleteFunc(all, func(a Account) bool { return a.Text == "" })
}

// whyNotElected explains what a candidate is waiting for: first its disk, to make its own vote durable, and then
// the votes of other servers.
func (w *Witness) whyNotElected(n sim.ServerState) Account {
	ownVote, isCast := w.findVote(n.Name, n.Name, n.Term)
	isDurable := n.Disk.Term == n.Term && n.Disk.Vote == n.Vote
	waitsForDisk := isCast && !isDurable
	switch {
	case waitsForDisk && ownVote.isSent:
		return although(n.Name+" has requested votes", "its own vote is not durable")
	case waitsForDisk && isOnlyVoter(n):
		return Account{Text: n.Name + " wins once its own vote is durable"}
	case waitsForDisk:
		return Account{Text: n.Name + " requests votes once its own vote is durable"}
	case n.Votes >= majorityOf(n):
		counted := fmt.Sprintf("it has counted the votes of %d of %d servers", n.Votes, len(n.Voters))
		return although(n.Name+" is still a candidate", counted)
	}
	return Account{Text: fmt.Sprintf("%s has counted %d of the %d votes that it needs", n.Name, n.Votes, n.Quorum)}
}

// whyNoReply explains what has become of the last message that a follower received during a command. The
// account is empty unless the follower has unsynced state, for which its reply must wait.
func whyNoReply(n sim.ServerState, events []Event) Account {
	var request, reply Event
	for _, e := range events {
		isArrival := e.At == n.Number && e.Kind == string(sim.Received)
		answersRequest := e.RequestID != 0 && e.RequestID == request.ID
		if isArrival {
			request, reply = e, Event{}
		} else if answersRequest {
			reply = e
		}
	}
	hasUnsyncedState := n.Disk.Lags
	needsDisk := request.Label == "RequestVote" || request.Label == "AppendEntries"
	isRefusal := strings.Contains(reply.Text, "refused") // A refusal promises neither a vote nor an entry.
	hasReplied := reply.ID != 0
	switch {
	case !hasUnsyncedState || !needsDisk || isRefusal:
		return Account{}
	case hasReplied:
		return although(n.Name+" has replied", "its state is not synced to disk")
	}
	return Account{Text: n.Name + " replies once its state is synced to disk"}
}

// whyUncommitted explains why a leader has uncommitted entries. The commit index can advance only once
// a majority has an entry of the leader's own term (§5.4.2).
func whyUncommitted(leader sim.ServerState) (all []Account) {
	last, _ := lastEntry(leader)
	if leader.Commit >= last {
		return nil
	}
	isOld := func(i raft.Index) bool { return !isOfOwnTerm(leader, i).holds }

	// The leader waits for the first uncommitted entry of its own term. If it has none, next is its last entry.
	next := leader.Commit + 1
	for next < last && isOld(next) {
		next++
	}

	// An entry of an earlier term that is already on a majority looks committed, as in the paper's Figure 8. The
	// latest such entry gets a sentence of its own.
	for i := next; i > leader.Commit; i-- {
		if isOnMajority(leader, knownCopies(leader, i)).holds && isOld(i) {
			const format = ", but it is of term %d: a leader of term %d does not commit it by counting replicas"
			all = append(all, accountOfCopies(leader, i, fmt.Sprintf(format, termAt(leader.Log, i), leader.Term)))
			break
		}
	}

	if isOld(next) {
		const format = "%s has no entry of its own term %d, so it may not commit entry %d"
		return append(all, Account{Text: fmt.Sprintf(format, leader.Name, leader.Term, next)})
	}
	if isOnMajority(leader, knownCopies(leader, next)).holds {
		return append(all, accountOfCopies(leader, next, fmt.Sprintf(", but %s has not committed it", leader.Name)))
	}
	return append(all, accountOfCopies(leader, next, fmt.Sprintf(": committing it takes a quorum of %d", majorityOf(leader))))
}

// accountOfCopies says how many copies of entry i a leader knows of. The logs may show more copies.
func accountOfCopies(leader sim.ServerState, i raft.Index, conclusion string) Account {
	const format = "entry %d is on %d of %d servers, as far as %s knows"
	count := fmt.Sprintf(format, i, len(knownCopies(leader, i)), len(leader.Voters), leader.Name)
	account := Account{Text: count + conclusion}
	if d := decideToWait(leader, i, termAt(leader.Log, i)); d != nil {
		account.Repeats = d.Line
	}
	return account
}

// whyFollowersLag explains why followers do not know of a commit that the leader has made during a command.
// It returns "" if there is no such commit, or no such follower.
func whyFollowersLag(leader sim.ServerState, servers []sim.ServerState, events []Event) string {
	isCommit := func(e Event) bool { return e.At == leader.Number && e.Rule == string(raft.RuleCommit) }
	unaware := unawareFollowers(leader, servers)
	if len(unaware) == 0 || !slices.ContainsFunc(events, isCommit) {
		return ""
	}
	// The message may not exist yet, and the next message to arrive may have been sent before the commit.
	const format = "%s: a later message from %s will say that entry %d is committed"
	return fmt.Sprintf(format, strings.Join(unaware, ", "), leader.Name, leader.Commit)
}

// unawareFollowers names the followers that have the leader's last committed entry but do not yet know
// that it is committed. It leaves out a removed server, to which the leader sends nothing more.
func unawareFollowers(leader sim.ServerState, servers []sim.ServerState) (names []string) {
	i := int(leader.Commit)
	hasEntry := func(n sim.ServerState) bool { return len(n.Log) >= i && n.Log[i-1] == leader.Log[i-1] }
	for _, n := range servers {
		isUnaware := n.Role == roleFollower && n.Term == leader.Term && n.Commit < leader.Commit
		isPeer := slices.ContainsFunc(leader.Peers, func(p sim.PeerState) bool { return string(p.Name) == n.Name })
		if isUnaware && isPeer && hasEntry(n) {
			names = append(names, n.Name)
		}
	}
	return names
}
