package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"dbdb/raft"
)

// This file logs each step of replication at debug level. A line about an entry has the attribute
// "index", so a search of all servers' logs for one index finds that entry's whole path. No line
// holds any part of a command. Nothing here affects the algorithm.

// debugLog writes the lines of one server. Its methods may be called from any goroutine.
type debugLog struct {
	logger *slog.Logger
	me     string
}

func (d debugLog) isEnabled() bool { return d.logger.Enabled(context.Background(), slog.LevelDebug) }

// step is something that a server has done with the entries from first to last.
type step struct {
	event       string // one word for the kind of step
	format      string // the sentence between the server's name and the peer's; %s stands for the entry
	first, last raft.Index
	term        raft.Term // the server's current term
	peer        raft.NodeID
	detail      slog.Attr
}

// maxLinesPerStep keeps a server that catches up from logging for so long that it misses heartbeats.
const maxLinesPerStep = 1024

// logStep writes one line for each entry of a step, or only one line if there are too many entries.
func (d debugLog) logStep(s step) {
	if s.last >= s.first+maxLinesPerStep {
		d.logLine(s, fmt.Sprintf("entries %d to %d", s.first, s.last), s.last)
		return
	}
	for index := s.first; index <= s.last; index++ {
		d.logLine(s, fmt.Sprintf("entry %d", index), index)
	}
}

func (d debugLog) logLine(s step, entries string, index raft.Index) {
	var peer slog.Attr // slog omits an empty Attr
	text := d.me + " " + fmt.Sprintf(s.format, entries)
	if s.peer != "" {
		text += " " + s.peer.Name()
		peer = slog.String("peer", s.peer.Name())
	}
	d.logger.Debug(text, "event", s.event, "index", uint64(index), "term", uint64(s.term), peer, s.detail)
}

// logSend logs the entries of a leader's request. A heartbeat has none, so it is not logged.
func (d debugLog) logSend(to raft.NodeID, a raft.AppendEntriesArgs) {
	if d.isEnabled() {
		first, last := indexRange(a.Entries)
		d.logStep(step{event: "send", format: "sends %s to", first: first, last: last, term: a.Term, peer: to})
	}
}

// withAcknowledgment returns a function that logs a follower's successful reply, and then calls
// sendReply.
func (d debugLog) withAcknowledgment(a raft.AppendEntriesArgs, sendReply func(raft.AppendEntriesReply)) func(raft.AppendEntriesReply) {
	if !d.isEnabled() {
		return sendReply
	}
	first, last := indexRange(a.Entries)
	s := step{event: "acknowledge", format: "acknowledges %s to", first: first, last: last, term: a.Term, peer: a.LeaderID}
	return func(reply raft.AppendEntriesReply) {
		if reply.Success {
			d.logStep(s)
		}
		sendReply(reply)
	}
}

// logSync logs Saves that have just become durable. Their write began at the given time.
func (d debugLog) logSync(saves []raft.Save, begin time.Time) {
	if !d.isEnabled() {
		return
	}
	took := slog.Duration("took", time.Since(begin))
	for _, s := range saves {
		first, last := indexRange(s.Entries)
		d.logStep(step{event: "sync", format: "has synced %s", first: first, last: last, term: s.Term, detail: took})
		onlyTermOrVote := len(s.Entries) == 0 && s.Snapshot.Index == 0
		if onlyTermOrVote {
			d.logger.Debug(fmt.Sprintf("%s has synced term %d and its vote", d.me, s.Term), "event", "sync", "term", uint64(s.Term), took)
		}
	}
}

// indexRange returns the indexes of the first and the last entry. Without entries, first is above last.
func indexRange(entries []raft.Entry) (first, last raft.Index) {
	if len(entries) == 0 {
		return 1, 0
	}
	return entries[0].Index, entries[len(entries)-1].Index
}

// logVoteReply logs a reply to this server's RequestVote.
func (d debugLog) logVoteReply(from raft.NodeID, a raft.RequestVoteArgs, reply raft.RequestVoteReply, err error) {
	if err != nil || !d.isEnabled() {
		return
	}
	verb, ballot := "is denied", "vote"
	if reply.VoteGranted {
		verb = "gets"
	}
	if a.PreVote {
		ballot = "pre-vote"
	}
	text := fmt.Sprintf("%s %s the %s of %s", d.me, verb, ballot, from.Name())
	d.logger.Debug(text, "event", "vote", "term", uint64(a.Term), "peer", from.Name())
}

// logReadIndexRequest logs that this follower asks the leader for a read index.
func (d debugLog) logReadIndexRequest(to raft.NodeID) {
	if d.isEnabled() {
		d.logger.Debug(d.me+" requests a read index from "+to.Name(), "event", "request-read-index", "peer", to.Name())
	}
}

// logReadIndexReply logs the read index that the leader has returned.
func (d debugLog) logReadIndexReply(from raft.NodeID, reply raft.ReadIndexReply, err error) {
	if err == nil && reply.Success && d.isEnabled() {
		text := fmt.Sprintf("%s gets read index %d from %s", d.me, reply.Index, from.Name())
		d.logger.Debug(text, "event", "read-index", "peer", from.Name())
	}
}

// ruleLog logs the core's transitions that append, commit or apply entries. A transition names only
// its last entry, so ruleLog remembers where the previous one of its kind ended. Only the loop uses it.
type ruleLog struct {
	debugLog
	appended, committed, applied raft.Index
	matched                      map[raft.NodeID]raft.Index // the leader's matchIndex of each follower
}

// newRuleLog returns the ruleLog for the batch that follows the given status, or nil if the debug
// level is disabled.
func (d debugLog) newRuleLog(s *Status) *ruleLog {
	if !d.isEnabled() {
		return nil
	}
	l := &ruleLog{debugLog: d, appended: s.LastIndex, committed: s.CommitIndex, applied: s.LastApplied, matched: map[raft.NodeID]raft.Index{}}
	for _, p := range s.Peers {
		l.matched[p.ID] = p.MatchIndex
	}
	return l
}

func (l *ruleLog) logTransition(e raft.Event) {
	// logAfter logs the entries that follow the given index, up to the transition's entry.
	logAfter := func(previous raft.Index, event, format string) raft.Index {
		rule := slog.String("rule", string(e.Rule))
		l.logStep(step{event: event, format: format, first: previous + 1, last: e.Index, term: e.Term, peer: e.Peer, detail: rule})
		return e.Index
	}
	switch e.Rule {
	case raft.RulePropose, raft.RuleNoop:
		l.appended = logAfter(e.Index-1, "append", "appends %s")
	case raft.RuleConfigAppend:
		if e.State == raft.Leader { // a follower also traces RuleAppend for this entry
			l.appended = logAfter(e.Index-1, "append", "appends %s")
		}
	case raft.RuleAppend:
		l.appended = logAfter(l.appended, "append", "appends %s from")
	case raft.RuleMatch:
		// A new leader's matchIndex starts at 0, and the old entries need no lines.
		previous := cmp.Or(l.matched[e.Peer], e.Index-1)
		l.matched[e.Peer] = logAfter(previous, "match", "counts %s as durable on")
	case raft.RuleCommit:
		l.committed = logAfter(l.committed, "commit", "commits %s")
	case raft.RuleFollowCommit:
		l.committed = logAfter(l.committed, "commit", "learns that %s is committed, from")
	case raft.RuleApply:
		l.applied = logAfter(l.applied, "apply", "applies %s")
	case raft.RuleTruncate:
		l.appended = e.Index - 1
	case raft.RuleSnapshotInstalled:
		l.appended = e.Index
		l.committed = e.Index
		l.applied = e.Index
	}
}
