package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
)

// This file turns the requests and replies of package raft into Messages. A Message has the text that
// transcripts and traces print, and the label, term and index by which a script selects it.

// describeRequest returns the Message for a request. The argument args is one of the types
// raft.RequestVoteArgs, raft.AppendEntriesArgs and so on.
func describeRequest(from, to *node, args any) Message {
	m := newMessage(from, to, labelOf(args), args)
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		m.Term, m.Index = a.Term, a.LastLogIndex
		m.Text = fmt.Sprintf("term %d, last %s", a.Term, indexAtTerm(a.LastLogIndex, a.LastLogTerm))
		if a.LeadershipTransfer {
			m.Text += ", the leader asks for it"
		}
	case raft.AppendEntriesArgs:
		m.Term, m.Index = a.Term, a.PrevLogIndex
		m.Text = fmt.Sprintf("term %d, prev %s", a.Term, indexAtTerm(a.PrevLogIndex, a.PrevLogTerm))
		if len(a.Entries) > 0 {
			m.Index = a.PrevLogIndex + 1
			m.Text += ", entries " + entriesText(a.Entries)
		}
		m.Text += fmt.Sprintf(", commit %d", a.LeaderCommit)
		if a.ReadRound > 0 {
			m.Text += fmt.Sprintf(", read round %d", a.ReadRound)
		}
	case raft.InstallSnapshotArgs:
		m.Term, m.Index = a.Term, a.LastIncludedIndex
		last := indexAtTerm(a.LastIncludedIndex, a.LastIncludedTerm)
		m.Text = fmt.Sprintf("term %d, through %s, offset %d", a.Term, last, a.Offset)
		if a.Done {
			m.Text += ", done"
		}
	case raft.TimeoutNowArgs:
		m.Term = a.Term
		m.Text = fmt.Sprintf("term %d", a.Term)
	case raft.ReadIndexArgs:
		m.Text = "requests a read index"
	}
	return m
}

// describeReply returns the Message for a reply. It needs the request too, because a reply does not
// say which entries or which snapshot it acknowledges.
func describeReply(from, to *node, args, reply any) Message {
	m := newMessage(from, to, labelOf(args)+"Reply", reply)
	switch r := reply.(type) {
	case raft.RequestVoteReply:
		m.Term = r.Term
		m.Text = fmt.Sprintf("term %d, %s", r.Term, choose(r.VoteGranted, "granted", "refused"))
		if r.RemovedAt > 0 {
			m.Text += fmt.Sprintf(", removed at %d, committed in term %d", r.RemovedAt, r.CommitTerm)
		}
	case raft.AppendEntriesReply:
		a := args.(raft.AppendEntriesArgs)
		m.Term = r.Term
		m.Text = fmt.Sprintf("term %d, refused", r.Term) // This text stays if the leader's term is over.
		switch {
		case r.Success:
			m.Index = a.PrevLogIndex + raft.Index(len(a.Entries))
			m.Text = fmt.Sprintf("term %d, success up to %d", r.Term, m.Index)
		case r.Term == a.Term: // The follower accepts the leader, but its log does not match.
			m.Index = r.ConflictIndex
			m.Text += ": conflict " + indexAtTerm(r.ConflictIndex, r.ConflictTerm)
		}
	case raft.InstallSnapshotReply:
		a := args.(raft.InstallSnapshotArgs)
		m.Term, m.Index = r.Term, a.LastIncludedIndex
		m.Text = fmt.Sprintf("term %d, %s", r.Term, snapshotReplyText(a, r))
	case raft.TimeoutNowReply:
		m.Term = r.Term
		m.Text = fmt.Sprintf("term %d", r.Term)
	case raft.ReadIndexReply:
		m.Text = choose(r.Success, fmt.Sprintf("from %d", r.Index), "I do not lead")
	}
	return m
}

// snapshotReplyText says how far a follower has got with a snapshot.
func snapshotReplyText(a raft.InstallSnapshotArgs, r raft.InstallSnapshotReply) string {
	switch {
	case r.Installed:
		return "installed"
	case r.Term > a.Term:
		return "refused"
	case a.Size > 0 && r.Offset == a.Size:
		return fmt.Sprintf("has all of its %d bytes", a.Size)
	}
	return fmt.Sprintf("wants offset %d", r.Offset)
}

// labelOf returns the Select.Label of a request, which is usually the name of its RPC. Pre-votes and
// heartbeats have labels of their own, so that a script can tell them apart.
func labelOf(args any) string {
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		return choose(a.PreVote, "PreVote", "RequestVote")
	case raft.AppendEntriesArgs:
		return choose(len(a.Entries) == 0, "Heartbeat", "AppendEntries")
	}
	// The type raft.TimeoutNowArgs, for example, gives the label TimeoutNow.
	typeName := strings.TrimPrefix(fmt.Sprintf("%T", args), "raft.")
	return strings.TrimSuffix(typeName, "Args")
}

// newMessage returns a Message that has no term, index or text yet.
func newMessage(from, to *node, label string, body any) Message {
	which := Select{Label: label, From: from.number(), To: to.number()}
	return Message{Select: which, from: from, to: to, body: body}
}

// entriesText formats each entry as index@term, such as 3@1. It abbreviates consecutive entries of
// one term, such as 3..7@1.
func entriesText(entries []raft.Entry) string {
	var runs []string
	for len(entries) > 0 {
		length := 1
		for length < len(entries) && entries[length].Term == entries[0].Term {
			length++
		}
		first, last := entries[0], entries[length-1]
		if length == 1 {
			runs = append(runs, last.String())
		} else {
			runs = append(runs, fmt.Sprintf("%d..%s", first.Index, last.String()))
		}
		entries = entries[length:]
	}
	return strings.Join(runs, " ")
}

// indexAtTerm formats an index and a term as index@term.
func indexAtTerm(i raft.Index, t raft.Term) string { return raft.Entry{Index: i, Term: t}.String() }

// choose returns one of two texts, depending on a condition.
func choose(condition bool, ifTrue, ifFalse string) string {
	if condition {
		return ifTrue
	}
	return ifFalse
}

// MessageLegend explains the notation of entries and conflicts in messages.
const MessageLegend = `2@3: the entry at index 2, of term 3
conflict 2@3: the follower's entries of term 3 begin at index 2  conflict 2@0: its log ends before 2`
