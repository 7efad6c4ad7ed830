package monitor

import (
	"fmt"
	"slices"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// This file builds the status that a node gives to operators and peers.

// Status returns this node's status.
func (mon *Monitor) Status(info Info) api.StatusReply {
	status := api.StatusReply{
		Name:            info.Name,
		ID:              string(info.ID),
		Cluster:         info.Cluster,
		State:           "none",
		Term:            info.Term,
		CommitIndex:     info.CommitIndex,
		AppliedIndex:    info.LastApplied,
		LastIndex:       info.LastIndex,
		SnapshotIndex:   info.SnapshotIndex,
		RemovedAt:       info.RemovedAt,
		CatchingUp:      snapshotProgress(info.Receiving),
		Keys:            mon.Store.Len(),
		Stopping:        mon.Stopping(),
		Replaying:       info.Replaying,
		Ready:           api.Ready(mon.Checks(info)),
		Members:         []api.MemberStatus{},
		Version:         raft.MaxVersion(),
		Release:         mon.Release(),
		CommitsStalled:  mon.commitsStalled(info),
		CannotConnectTo: mon.cannotConnectTo(info),
		SplitBrain:      info.SplitBrain,
		Forming:         info.Forming,
		Storage:         new(mon.storage(info)),
		Certificate:     mon.certificate.Load(),
		MountRenamed:    mon.mountRenamed.Load(),
		TokenFile:       info.TokenFile,
	}
	if info.Halted {
		status.Halted = info.Waits
	}
	if HasLeader(info) {
		status.Leader = info.Leader.Name()
	}
	if info.Cluster != "" {
		status.State = info.State.String()
		status.ClusterVersion = info.Version
	}
	for _, m := range Members(info) {
		status.Members = append(status.Members, mon.memberStatus(info, m))
	}
	return status
}

// cannotConnectTo returns the names of the members to which the latest poll found a connection missing.
func (mon *Monitor) cannotConnectTo(info Info) []string {
	var names []string
	for _, m := range info.Configuration.Members {
		if mon.observed(m.Name()).disconnected {
			names = append(names, m.Name())
		}
	}
	return names
}

// Members lists the members, followed by the servers whose removal is not committed yet.
func Members(info Info) []api.Member {
	list := []api.Member{}
	for k, m := range slices.Concat(info.Configuration.Members, info.Leaving) {
		list = append(list, api.Member{
			Name:     m.Name(),
			ID:       string(m.ID),
			Role:     m.Role.String(),
			RaftAddr: m.RaftAddr,
			HTTPAddr: m.HTTPAddr,
			Leaving:  k >= len(info.Configuration.Members),
		})
	}
	return list
}

func (mon *Monitor) memberStatus(info Info, m api.Member) api.MemberStatus {
	id := raft.NodeID(m.ID)
	status := api.MemberStatus{Member: m, Quota: mon.quotaOf(info, id)}
	if info.Leads() || info.Leader == "" {
		status.Reachable = new(id == info.ID || mon.Backend.Reachable(id))
	}
	for _, peer := range info.Peers {
		if peer.ID == id {
			status.MatchIndex = &peer.MatchIndex
			status.NextIndex = &peer.NextIndex
			status.LostEntries = peer.LostEntries
			status.CatchingUp = catchingUp(peer, info.LastIndex)
		}
	}
	return status
}

// farBehind is how many entries a member may lack before it counts as catching up. A smaller lag is
// normal under load.
const farBehind = 1000

// catchingUp returns the progress of a peer that is receiving a snapshot, or is far behind the
// leader's last index. It returns nil for any other peer.
func catchingUp(peer raft.PeerStatus, last raft.Index) *api.CatchingUp {
	if snapshot := snapshotProgress(peer.Snapshot); snapshot != nil {
		return snapshot
	}
	lag := last - min(peer.MatchIndex, last)
	if lag <= farBehind {
		return nil
	}
	entries := raft.Transferred{Offset: uint64(peer.MatchIndex), Size: uint64(last)}
	return progress(entries, fmt.Sprintf("%d of %d entries", peer.MatchIndex, last))
}

// snapshotProgress returns nil if no snapshot is being transferred.
func snapshotProgress(t raft.Transferred) *api.CatchingUp {
	if t == (raft.Transferred{}) {
		return nil
	}
	return progress(t, fmt.Sprintf("%.1f MB of %.1f MB of a snapshot", float64(t.Offset)/1e6, float64(t.Size)/1e6))
}

// progress reports at most 99%, because 100% would suggest that the node has caught up.
func progress(t raft.Transferred, detail string) *api.CatchingUp {
	percent := min(99, t.Percent())
	return &api.CatchingUp{Percent: percent, Detail: fmt.Sprintf("%d %%: %s", percent, detail)}
}
