package main

// This file adds servers to the cluster, one at a time (thesis §4.1). Any majority of the old members then
// overlaps any majority of the new members, so mini needs no joint consensus (§6).
//
// The members are an entry in the log. A server uses the latest such entry, even before it is committed.
// A new server has no such entry. It starts no election, but it votes and accepts entries like any other
// server, because it may already be a member according to the sender's log.

import (
	"errors"
	"fmt"
	"slices"
)

// AddServer asks the leader to add a server. The first request starts to send the log to that server, and a
// later request appends the new list of members. Until then, AddServer returns an error at once. The new
// server repeats its request until hasJoined.
func (r *Raft) AddServer(server Member, _ *struct{}) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.role != leader {
		return errNotLeader
	}
	members := r.log.members()
	if _, isTaken := findMember(members, server.ID); isTaken {
		return checkOwner(members, server)
	}
	// The server must accept some of the log first. If it became a member while unreachable, it could block
	// every majority. Thesis §4.2.1 waits until the server has caught up, but mini's log is short.
	if r.matchIndex[server] == 0 {
		r.nextIndex[server] = 1
		r.replicateTo(server)
		return fmt.Errorf("the leader has not reached %s at %s yet", server.ID, server.Addr)
	}
	// Two changes at once could form majorities that do not overlap. An earlier leader's change may be
	// missing from this log. A server with that change can still be elected, until this leader has committed
	// an entry of its own term (Ongaro, "bug in single-server membership changes", raft-dev, 2015).
	isLastChangeCommitted := slices.Equal(members, r.log.membersAt(r.commitIndex))
	hasCommittedInTerm := r.log.term(r.commitIndex) == r.currentTerm
	if !isLastChangeCommitted || !hasCommittedInTerm {
		return errors.New("the leader must commit its earlier entries first")
	}
	r.appendEntry(Entry{Members: slices.Concat(members, []Member{server})})
	return nil
}

// hasJoined reports whether a committed entry lists this server. An uncommitted entry is not enough,
// because the next leader may overwrite it.
func (r *Raft) hasJoined() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.log.membersAt(r.commitIndex), r.self)
}

// isDisruptive reports whether a candidate's term must be ignored. If the entry that lists a new server is
// overwritten, that server still takes itself for a member. It gets no heartbeats, so its elections would
// depose one leader after another, like those of a removed server (§6).
//
// mini's remedy is simpler than the paper's, because such a server's log is always outdated. An unknown
// candidate with an up-to-date log may be a real new member, which needs this vote. A follower that still
// has the overwritten entry is not protected, so the remedy relies on a leader that repairs logs quickly.
func (r *Raft) isDisruptive(args RequestVoteArgs) bool {
	_, isKnown := findMember(r.log.members(), args.CandidateID)
	return !isKnown && !r.isUpToDate(args)
}

// isMember reports whether this server's latest list of members includes it.
func (r *Raft) isMember() bool { return slices.Contains(r.log.members(), r.self) }

// peers returns the other members.
func (r *Raft) peers() []Member {
	isSelf := func(member Member) bool { return member == r.self }
	return slices.DeleteFunc(slices.Clone(r.log.members()), isSelf)
}
