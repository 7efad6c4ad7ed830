package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
)

// This file lists the fields of a message in the words of the paper's Figures 2 and 13, for the
// playground's web UI.

// Field is one argument or result of an RPC.
type Field struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Meaning string `json:"meaning"`
}

func field[T ~string | ~uint64 | ~bool](name string, value T, meaning string) Field {
	return Field{Name: name, Value: fmt.Sprint(value), Meaning: meaning}
}

// Fields returns the fields of a message. It omits most of the fields that dbdb adds to the paper's.
func (s *Stage) Fields(m *Message) []Field {
	switch b := m.body.(type) {
	case raft.RequestVoteArgs:
		return []Field{
			field("term", b.Term, choose(b.PreVote, "term of the election that it would start", "candidate’s term")),
			field("candidateId", b.CandidateID, "candidate requesting vote"),
			field("lastLogIndex", b.LastLogIndex, "index of candidate’s last log entry"),
			field("lastLogTerm", b.LastLogTerm, "term of candidate’s last log entry"),
		}
	case raft.RequestVoteReply:
		return []Field{
			field("term", b.Term, "currentTerm, for candidate to update itself"),
			field("voteGranted", b.VoteGranted, "true means candidate received vote"),
		}
	case raft.AppendEntriesArgs:
		return []Field{
			field("term", b.Term, "leader’s term"),
			field("leaderId", b.LeaderID, "so follower can redirect clients"),
			field("prevLogIndex", b.PrevLogIndex, prevLogIndexMeaning(b)),
			field("prevLogTerm", b.PrevLogTerm, "term of prevLogIndex entry"),
			field("entries[]", s.listEntries(b.Entries), "log entries to store (empty for heartbeat)"),
			field("leaderCommit", b.LeaderCommit, "leader’s commitIndex"),
		}
	case raft.AppendEntriesReply:
		fields := []Field{
			field("term", b.Term, "currentTerm, for leader to update itself"),
			field("success", b.Success, "true if follower contained entry matching prevLogIndex and prevLogTerm"),
		}
		if b.Success {
			fields = append(fields, field("matchIndex", m.Index, "last entry that this reply confirms; leader knows it from its request (not in the paper)"))
		} else if b.ConflictIndex > 0 {
			fields = append(fields,
				field("conflictIndex", b.ConflictIndex, "follower’s first index of conflictTerm, or the index after its log (not in the paper’s Figure 2)"),
				field("conflictTerm", b.ConflictTerm, "term of follower’s entry at prevLogIndex, or 0 if it has none (not in the paper’s Figure 2)"))
		}
		return fields
	}
	return extensionFields(m)
}

// prevLogIndexMeaning explains a heartbeat's prevLogIndex of 0, which a reader of Figure 2 would take for a mistake.
func prevLogIndexMeaning(a raft.AppendEntriesArgs) string {
	if len(a.Entries) == 0 && a.PrevLogIndex == 0 {
		return "differs from the paper, which sends nextIndex − 1: a heartbeat here sends matchIndex, or 0 if that is behind the leader’s snapshot"
	}
	return "index of log entry immediately preceding new ones"
}

// extensionFields returns the fields of the messages that Figure 2 does not have.
func extensionFields(m *Message) []Field {
	switch b := m.body.(type) {
	case raft.InstallSnapshotArgs:
		return []Field{
			field("term", b.Term, "leader’s term"),
			field("leaderId", b.LeaderID, "so follower can redirect clients"),
			field("lastIncludedIndex", b.LastIncludedIndex, "the snapshot replaces all entries up through this index"),
			field("lastIncludedTerm", b.LastIncludedTerm, "term of lastIncludedIndex"),
			field("offset", b.Offset, "byte offset where chunk is positioned in the snapshot file"),
			field("data[]", fmt.Sprintf("%d bytes", len(b.Data)), "raw bytes of the snapshot chunk"),
			field("done", b.Done, "true if this is the last chunk"),
		}
	case raft.InstallSnapshotReply:
		return []Field{
			field("term", b.Term, "currentTerm, for leader to update itself"),
			field("offset", b.Offset, "next byte that follower needs (not in the paper)"),
			field("installed", b.Installed, "true if follower has all that the snapshot covers (not in the paper)"),
		}
	case raft.ReadIndexArgs:
		return []Field{field("from", b.From, "follower that wants to serve a read")}
	case raft.ReadIndexReply:
		return []Field{
			field("success", b.Success, "true if receiver confirmed that it is the leader"),
			field("readIndex", b.Index, "follower serves the read once it has applied this entry"),
		}
	}
	return []Field{field("term", m.Term, "sender’s term")}
}

// listEntries formats entries as "[no-op, x=1]".
func (s *Stage) listEntries(entries []raft.Entry) string {
	var names []string
	for _, e := range entries {
		switch text := s.entryText(entryIDOf(e)); {
		case e.Kind == raft.EntryConfiguration:
			names = append(names, "config")
		case e.Kind == raft.EntryNoop:
			names = append(names, "no-op")
		case text == "" || strings.Contains(text, "@"): // initialEntry has made up a value with an @.
			names = append(names, "a command")
		default:
			names = append(names, text)
		}
	}
	return "[" + strings.Join(names, ", ") + "]"
}
