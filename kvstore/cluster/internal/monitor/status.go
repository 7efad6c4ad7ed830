package monitor

import (
	"fmt"
	"slices"
	"time"

	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/raft/node"
)

// Info is the local state of a process.
type Info struct {
	Name        string // the operator's --node-id
	Cluster     string // "" while the process belongs to none
	Waits       string // explains why it has no cluster yet
	New         bool   // it has no stored cluster data
	Founder     *api.Founder
	Joining     bool            // it is New, but a cluster may be about to add it
	SplitBrain  string          // describes listed peers that belong to another cluster, if any
	Forming     string          // explains why a new cluster accepts no writes yet
	Inviter     *api.Invitation // the member through which it joined, until it has a log
	node.Status                 // with the Version of the cluster
}

// Leads reports whether the node believes that it is the leader.
func (i Info) Leads() bool { return i.State == raft.Leader }

// Removed reports whether the node was removed. A leader keeps leading until its removal commits.
func Removed(i Info) bool { return i.RemovedAt != 0 && !i.Leads() }

// Removal describes the node's removal.
func (i Info) Removal() string { return fmt.Sprintf("%s was removed at index %d", i.Name, i.RemovedAt) }

// Members lists the members, including those whose removal is uncommitted.
func Members(info Info) []api.Member {
	list := []api.Member{}
	for k, m := range slices.Concat(info.Configuration.Members, info.Leaving) {
		list = append(list, api.Member{
			Name: m.Name(), ID: string(m.ID), Role: m.Role.String(), RaftAddr: m.RaftAddr, HTTPAddr: m.HTTPAddr,
			Leaving: k >= len(info.Configuration.Members),
		})
	}
	return list
}

// Status returns this node's status.
func (mon *Monitor) Status(info Info) api.StatusReply {
	st := api.StatusReply{
		Name: info.Name, ID: string(info.ID), Cluster: info.Cluster, State: "none",
		Term: info.Term, Leader: info.Leader.Name(),
		CommitIndex: info.CommitIndex, AppliedIndex: info.LastApplied, LastIndex: info.LastIndex,
		SnapshotIndex: info.SnapshotIndex, RemovedAt: info.RemovedAt, CatchingUp: snapshotProgress(info.Receiving),
		Keys: mon.Store.Len(), Ready: api.Ready(mon.Checks(info)), Members: []api.MemberStatus{},
		Version: raft.MaxVersion(), Release: mon.Release(), CommitsStalled: mon.commitsStalled(info), SplitBrain: info.SplitBrain,
		Forming: info.Forming, Storage: new(mon.storage(info)),
	}
	st.Certificate = mon.certificate.Load()
	if info.Cluster != "" {
		st.State, st.ClusterVersion = info.State.String(), max(info.Version, raft.OldestVersion)
	}
	for _, m := range Members(info) {
		st.Members = append(st.Members, mon.memberStatus(info, m))
	}
	return st
}

func (mon *Monitor) memberStatus(info Info, m api.Member) api.MemberStatus {
	id := raft.NodeID(m.ID)
	ms := api.MemberStatus{Member: m, Quota: mon.quotaOf(info, id)}
	if info.Leads() || info.Leader == "" {
		ms.Reachable = new(id == info.ID || mon.Backend.Reachable(id))
	}
	for _, p := range info.Peers {
		if p.ID == id {
			ms.MatchIndex, ms.NextIndex = &p.MatchIndex, &p.NextIndex
			ms.CatchingUp = catchingUp(p, info.LastIndex)
		}
	}
	return ms
}

// farBehind is the lag, in entries, above which a member counts as catching up rather than busy.
const farBehind = 1000

// catchingUp returns nil for a member that has nearly everything.
func catchingUp(p raft.PeerStatus, last raft.Index) *api.CatchingUp {
	if c := snapshotProgress(p.Snapshot); c != nil {
		return c
	}
	if last-min(p.MatchIndex, last) <= farBehind {
		return nil
	}
	return progress(raft.Transferred{Offset: uint64(p.MatchIndex), Size: uint64(last)}, fmt.Sprintf("%d of %d entries", p.MatchIndex, last))
}

// snapshotProgress returns nil if no snapshot is being transferred.
func snapshotProgress(t raft.Transferred) *api.CatchingUp {
	if t == (raft.Transferred{}) {
		return nil
	}
	return progress(t, fmt.Sprintf("%.1f MB of %.1f MB of a snapshot", float64(t.Offset)/1e6, float64(t.Size)/1e6))
}

// progress is at most 99 %: with everything, a node is not catching up.
func progress(t raft.Transferred, detail string) *api.CatchingUp {
	percent := min(99, t.Percent())
	return &api.CatchingUp{Percent: percent, Detail: fmt.Sprintf("%d %%: %s", percent, detail)}
}

const (
	// MaxLag is how many committed entries a ready node may still have to apply.
	MaxLag = 1000
	// leaderSilence is how long a node stays ready without leader contact: the longest election timeout.
	leaderSilence = 400 * time.Millisecond
)

// Checks returns the readiness checks.
func (mon *Monitor) Checks(info Info) []api.Check {
	running, member, leader := api.Check{Name: "running"}, api.Check{Name: "member"}, api.Check{Name: "leader"}
	if mon.Stopping() {
		running.Reason = "this node is stopping"
	}
	if _, ok := info.Configuration.Member(info.ID); !ok {
		member.Reason = "this node has not received its membership yet"
	}
	switch {
	case info.Cluster == "":
		member.Reason = info.Waits
	case Removed(info):
		member.Reason = info.Removal()
	}
	switch {
	case info.Leader == "":
		leader.Reason = "no leader is known"
	case !info.Leads() && info.LeaderContact > leaderSilence:
		leader.Reason = fmt.Sprintf("last contact with %s was %v ago", info.Leader.Name(), info.LeaderContact)
	}
	checks := []api.Check{running, member, leader, appliedCheck(info)}
	if info.Forming != "" {
		checks = append(checks, api.Check{Name: "formed", Reason: info.Forming})
	}
	// Stalled entries may never have reached this node, so the leader's report counts too.
	if o := mon.observed(info.Leader.Name()); mon.commitsStalled(info) || o.responding && o.status.CommitsStalled {
		checks = append(checks, api.Check{Name: "commits", Reason: fmt.Sprintf("commits have been stalled for at least %v", mon.StallLimit)})
	}
	return checks
}

// commitsStalled reports whether entries have waited for a commit so long that writes time out.
func (mon *Monitor) commitsStalled(info Info) bool { return info.CommitStall >= mon.StallLimit }

// appliedCheck fails while this node lags far behind the commit index.
func appliedCheck(info Info) api.Check {
	applied := api.Check{Name: "applied"}
	// The node's own CommitIndex is useless here: after a restart it begins at the snapshot.
	if lag := info.LeaderCommit - min(info.LastApplied, info.LeaderCommit); lag > MaxLag {
		applied.Reason = fmt.Sprintf("%d committed entries are not applied yet", lag)
	}
	if c := snapshotProgress(info.Receiving); c != nil {
		applied.Reason = "this node is catching up: " + c.Detail
	}
	return applied
}
