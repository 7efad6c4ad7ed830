package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dbdb/raft"
)

const (
	// maxLag is how many committed entries a ready node may still have to apply.
	maxLag = 1000
	// leaderSilence is how long a node stays ready without a message from its leader: the longest
	// election timeout.
	leaderSilence = 400 * time.Millisecond
)

// Check is one condition of health or readiness. It fails for a Reason, or holds.
type Check struct{ Name, Reason string }

// Checks are the conditions under which this node can serve clients.
func (s *Server) Checks(info Info) []Check {
	running, member, leader := Check{Name: "running"}, Check{Name: "member"}, Check{Name: "leader"}
	if s.StopsSoon() {
		running.Reason = "this node is stopping"
	}
	if _, ok := info.Configuration.Member(info.ID); !ok {
		member.Reason = "this node has not received its membership yet"
	}
	switch {
	case info.Cluster == "":
		member.Reason = info.Waits
	case info.removed():
		member.Reason = info.Removal()
	}
	switch {
	case info.Leader == "":
		leader.Reason = "no leader is known"
	case !info.Leads() && info.LeaderContact > leaderSilence:
		leader.Reason = fmt.Sprintf("last contact with %s was %v ago", info.Leader.Name(), info.LeaderContact)
	}
	checks := []Check{running, member, leader, applying(info)}
	// Stalled entries may never have reached this node, so the leader's report counts too.
	if o := s.observed(info.Leader.Name()); commitsStalled(info) || o.answers && o.status.CommitsStalled {
		checks = append(checks, Check{"commits", fmt.Sprintf("commits have been stalled for at least %v", WriteDeadline)})
	}
	return checks
}

// commitsStalled reports whether entries have waited for a commit so long that writes time out.
func commitsStalled(info Info) bool { return info.CommitStall >= WriteDeadline }

// applying fails while this node lacks much of what is committed.
func applying(info Info) Check {
	applied := Check{Name: "applied"}
	// The node's own CommitIndex is useless here: after a restart it begins at the snapshot.
	if lag := info.LeaderCommit - min(info.LastApplied, info.LeaderCommit); lag > maxLag {
		applied.Reason = fmt.Sprintf("%d committed entries are not applied yet", lag)
	}
	if c := ofSnapshot(info.Receiving); c != nil {
		applied.Reason = "this node is catching up: " + c.Detail
	}
	return applied
}

// Ready reports whether all conditions hold.
func Ready(checks []Check) bool {
	return !slices.ContainsFunc(checks, func(c Check) bool { return c.Reason != "" })
}

// Quorum counts the voters that a node can reach, itself included, and lists the missing ones
// with their Raft addresses: "node2 (localhost:2222), node3 (…)".
func Quorum(info Info, reachable func(raft.NodeID) bool) (have, voters int, missing string) {
	voters, members := missingVoters(info, reachable)
	return voters - len(members), voters, withAddresses(members)
}

func missingVoters(info Info, reachable func(raft.NodeID) bool) (voters int, missing []raft.Member) {
	for _, m := range info.Configuration.Members {
		if m.Role == raft.Voter {
			voters++
			if m.ID != info.ID && !reachable(m.ID) {
				missing = append(missing, m)
			}
		}
	}
	return voters, missing
}

func withAddresses(members []raft.Member) string {
	var names []string
	for _, m := range members {
		names = append(names, fmt.Sprintf("%s (%s)", m.Name(), m.RaftAddr))
	}
	return strings.Join(names, ", ")
}

// lostMajority is the usual reason why no result came, with the voters that the operator should look at, or "".
func (s *Server) lostMajority() string {
	info := s.backend.Info()
	if have, _, _ := Quorum(info, s.backend.Reachable); info.Cluster == "" || have >= info.Configuration.Quorum() {
		return ""
	}
	return ". " + s.noLeaderDetail()
}

// noLeaderDetail names the voters that the operator should look at. Most often one was not
// started.
func (s *Server) noLeaderDetail() string {
	info := s.backend.Info()
	have, voters, missing := Quorum(info, s.backend.Reachable)
	if missing == "" {
		return fmt.Sprintf("%s can reach %d of %d voters; no leader is elected yet", info.Name, have, voters)
	}
	return fmt.Sprintf("%s can reach %d of %d voters; not reachable: %s", info.Name, have, voters, missing)
}
