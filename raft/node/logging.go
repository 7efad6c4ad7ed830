package node

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"dbdb/raft"
)

// leadership is what a server remembers of the last leader that it knew.
type leadership struct {
	leader    raft.NodeID
	heard     time.Time   // its last message, or the end of the own leadership
	handsOver raft.NodeID // the leader that asked this server to take over
	changes   uint64      // leaders since the start
}

// trace logs the transitions that an operator wants to know of, as a sentence with the rule of
// the paper. The core calls it on the loop, for each transition.
func (n *Node) trace(e raft.Event) {
	me, peer := e.Node.Name(), e.Peer.Name()
	switch e.Rule {
	case raft.RulePreVote:
		n.logPreVote(e)
	case raft.RuleCampaign:
		n.logEvent(e, "§5.2", "%s requests votes in term %d", me, e.Term)
	case raft.RuleVoteGranted:
		n.logEvent(e, "§5.2, §5.4", "%s votes for %s in term %d", me, peer, e.Term)
	case raft.RuleVoteRefused:
		n.logEvent(e, "§5.2, §5.4", "%s denies %s its vote in term %d: it has already voted, or its log is more up to date", me, peer, e.Term)
	case raft.RuleWonElection, raft.RuleNewLeader, raft.RuleLostElection:
		n.logLeader(e)
	case raft.RuleHigherTerm:
		if n.noteLastLeader() == raft.Leader {
			n.logEvent(e, "§5.1", "%s steps down: term %d has begun", me, e.Term)
		}
	case raft.RuleQuorumLost:
		n.noteLastLeader()
		n.logEvent(e, "thesis §6.2", "%s steps down: it cannot reach a quorum", me)
	case raft.RuleCommitStalled:
		n.noteLastLeader()
		n.logEvent(e, "thesis §6.2", "%s steps down: it cannot commit entry %d; check the disks and the links between the nodes", me, e.Index)
	case raft.RuleTimeoutNow:
		n.noteLastLeader()
		n.last.handsOver = e.Peer
	case raft.RuleTransfer:
		n.logEvent(e, "thesis §3.10", "%s transfers leadership to %s", me, peer)
	case raft.RuleTransferOver:
		n.logEvent(e, "thesis §3.10", "%s remains leader: the transfer to %s timed out", me, peer)
	case raft.RuleTruncate:
		n.logEvent(e, "§5.3", "%s truncates its log from entry %d: it conflicts with the leader's", me, e.Index)
	case raft.RuleSnapshotSent:
		n.logEvent(e, "§7", "%s needs a snapshot: it lacks entries that are no longer in the log", peer)
	case raft.RuleCaughtUp:
		n.logEvent(e, "thesis §4.2.1", "%s has caught up and becomes a voter", peer)
	case raft.RuleRemove:
		n.logEvent(e, "thesis §4.1", "%s removes %s from the cluster", me, peer)
	}
	if n.cfg.Raft.Tracer != nil {
		n.cfg.Raft.Tracer(e)
	}
}

// logEvent adds to the sentence what tests/replay needs to play the transition again.
func (n *Node) logEvent(e raft.Event, section, format string, args ...any) {
	var peer, voters slog.Attr // an empty one is not written
	if e.Peer != "" {
		peer = slog.String("peer", e.Peer.Name())
	}
	if e.Rule == raft.RuleWonElection {
		voters = slog.String("voters", strings.Join(names(n.replica.Raft().Configuration(), raft.Voter), ","))
	}
	index, term := n.replica.Raft().LastEntry()
	n.cfg.Logger.Info(fmt.Sprintf(format, args...), "term", uint64(e.Term), "rule", fmt.Sprintf("%s, %s", e.Rule, section),
		peer, "last", raft.Entry{Index: index, Term: term}.String(), voters)
}

// noteLastLeader remembers the leader that this server is about to forget, and returns its state
// until now. Status still has both, as the state of this batch is published later.
func (n *Node) noteLastLeader() raft.State {
	s := n.status.Load()
	if s == nil {
		return raft.Follower
	}
	if s.Leader != "" {
		n.last.leader, n.last.heard = s.Leader, time.Now().Add(-s.LeaderContact)
	}
	return s.State
}

func (n *Node) logPreVote(e raft.Event) {
	me := e.Node.Name()
	switch state := n.noteLastLeader(); {
	case state == raft.PreCandidate: // again, as no majority answers
	case n.last.leader == "" || n.last.leader == e.Node:
		n.logEvent(e, "thesis §9.6", "%s has no leader and starts a pre-vote", me)
	default:
		n.logEvent(e, "thesis §9.6", "%s has not heard from %s for %s and starts a pre-vote", me, n.last.leader.Name(), n.last.silence())
	}
}

func (n *Node) logLeader(e raft.Event) {
	n.noteLastLeader()
	last := n.last
	n.last.handsOver = ""
	n.last.changes++
	what := fmt.Sprintf("%s leads term %d", e.Node.Name(), e.Term)
	if e.Rule != raft.RuleWonElection {
		what = fmt.Sprintf("%s follows %s in term %d", e.Node.Name(), e.Peer.Name(), e.Term)
	}
	switch {
	case last.handsOver != "" && e.Rule == raft.RuleWonElection:
		what += fmt.Sprintf(": %s transferred leadership to it", last.handsOver.Name())
	case time.Since(last.heard) < noticeable:
	case last.leader == e.Node && e.Rule == raft.RuleWonElection:
		what += fmt.Sprintf(", %s after it stepped down", last.silence())
	case last.leader == e.Peer && last.leader != "":
		what += fmt.Sprintf(" again, after %s without contact", last.silence())
	case last.leader != "" && last.leader != e.Node:
		what += fmt.Sprintf(", %s after last contact with %s", last.silence(), last.leader.Name())
	}
	n.logEvent(e, "§5.2", "%s", what)
}

// noticeable is the shortest time without a leader that is logged: two heartbeats.
const noticeable = 100 * time.Millisecond

func (l leadership) silence() string { return fmt.Sprintf("%.2f s", time.Since(l.heard).Seconds()) }
