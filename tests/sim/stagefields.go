package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
)

// This file lists the fields of a message in the words of the paper's Figures 2 and 13. The
// playground's web UI shows the list when a student inspects a message.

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
	switch body := m.body.(type) {
	case raft.RequestVoteArgs:
		termMeaning := choose(body.PreVote, "term of the election that it would start", "candidate’s term")
		return []Field{
			field("term", body.Term, termMeaning),
			field("candidateId", body.CandidateID, "candidate requesting vote"),
			field("lastLogIndex", body.LastLogIndex, "index of candidate’s last log entry"),
			field("lastLogTerm", body.LastLogTerm, "term of candidate’s last log entry"),
		}
	case raft.RequestVoteReply:
		return []Field{
			field("term", body.Term, "currentTerm, for candidate to update itself"),
			field("voteGranted", body.VoteGranted, "true means candidate received vote"),
		}
	case raft.AppendEntriesArgs:
		return []Field{
			field("term", body.Term, "leader’s term"),
			field("leaderId", body.LeaderID, "so follower can redirect clients"),
			field("prevLogIndex", body.PrevLogIndex, prevLogIndexMeaning(body)),
			field("prevLogTerm", body.PrevLogTerm, "term of prevLogIndex entry"),
			field("entries[]", s.listEntries(body.Entries), "log entries to store (empty for heartbeat)"),
			field("leaderCommit", body.LeaderCommit, "leader’s commitIndex"),
		}
	case raft.AppendEntriesReply:
		return appendReplyFields(body, m.Index)
	}
	return extensionFields(m)
}

// appendReplyFields returns the fields of an AppendEntries reply. If the reply reports success, it
// confirms the entries up to matchIndex.
func appendReplyFields(reply raft.AppendEntriesReply, matchIndex raft.Index) []Field {
	fields := []Field{
		field("term", reply.Term, "currentTerm, for leader to update itself"),
		field("success", reply.Success, "true if follower contained entry matching prevLogIndex and prevLogTerm"),
	}
	switch {
	case reply.Success:
		fields = append(fields,
			field("matchIndex", matchIndex,
				"last entry that this reply confirms; leader knows it from its request (not in the paper)"))
	case reply.ConflictIndex > 0:
		fields = append(fields,
			field("conflictIndex", reply.ConflictIndex,
				"follower’s first index of conflictTerm, or the index after its log (not in the paper’s Figure 2)"),
			field("conflictTerm", reply.ConflictTerm,
				"term of follower’s entry at prevLogIndex, or 0 if it has none (not in the paper’s Figure 2)"))
	}
	return fields
}

// prevLogIndexMeaning explains a heartbeat's prevLogIndex of 0, which a reader of Figure 2 would
// take for a mistake.
func prevLogIndexMeaning(a raft.AppendEntriesArgs) string {
	if len(a.Entries) == 0 && a.PrevLogIndex == 0 {
		return "differs from the paper, which sends nextIndex − 1: " +
			"a heartbeat here sends matchIndex, or 0 if that is behind the leader’s snapshot"
	}
	return "index of log entry immediately preceding new ones"
}

// extensionFields returns the fields of the messages that Figure 2 does not have.
func extensionFields(m *Message) []Field {
	switch body := m.body.(type) {
	case raft.InstallSnapshotArgs:
		return []Field{
			field("term", body.Term, "leader’s term"),
			field("leaderId", body.LeaderID, "so follower can redirect clients"),
			field("lastIncludedIndex", body.LastIncludedIndex,
				"the snapshot replaces all entries up through this index"),
			field("lastIncludedTerm", body.LastIncludedTerm, "term of lastIncludedIndex"),
			field("offset", body.Offset, "byte offset where chunk is positioned in the snapshot file"),
			field("data[]", fmt.Sprintf("%d bytes", len(body.Data)), "raw bytes of the snapshot chunk"),
			field("done", body.Done, "true if this is the last chunk"),
		}
	case raft.InstallSnapshotReply:
		return []Field{
			field("term", body.Term, "currentTerm, for leader to update itself"),
			field("offset", body.Offset, "next byte that follower needs (not in the paper)"),
			field("installed", body.Installed, "true if follower has all that the snapshot covers (not in the paper)"),
		}
	case raft.ReadIndexArgs:
		return []Field{field("from", body.From, "follower that wants to serve a read")}
	case raft.ReadIndexReply:
		return []Field{
			field("success", body.Success, "true if receiver confirmed that it is the leader"),
			field("readIndex", body.Index, "follower serves the read once it has applied this entry"),
		}
	}
	// The remaining messages are TimeoutNow and its reply.
	return []Field{field("term", m.Term, "sender’s term")}
}

// listEntries formats entries as "[no-op, x=1]".
func (s *Stage) listEntries(entries []raft.Entry) string {
	var names []string
	for _, e := range entries {
		text := s.entryText(entryIDOf(e))
		switch {
		case e.Kind == raft.EntryConfiguration:
			names = append(names, "config")
		case e.Kind == raft.EntryNoop:
			names = append(names, "no-op")
		case text == "" || isMadeUpValue(text):
			names = append(names, "a command")
		default:
			names = append(names, text)
		}
	}
	return "[" + strings.Join(names, ", ") + "]"
}
