package cluster

import (
	"context"
	"fmt"
	"time"

	"dbdb/raft"
)

// StatusReply answers GET /v1/status with what this node knows.
type StatusReply struct {
	Name         string     `json:"name"`
	ID           string     `json:"id"`
	Cluster      string     `json:"cluster"` // "" while the node belongs to none
	State        string     `json:"state"`   // of raft.State, or "none" without a cluster
	Term         raft.Term  `json:"term"`
	Leader       string     `json:"leader"` // its name, or ""
	CommitIndex  raft.Index `json:"commitIndex"`
	AppliedIndex raft.Index `json:"appliedIndex"`
	LastIndex    raft.Index `json:"lastIndex"`
	// SnapshotIndex is the last index that the snapshot covers.
	SnapshotIndex raft.Index `json:"snapshotIndex"`
	Keys          int        `json:"keys"`
	// Version is the newest one that this node understands, and ClusterVersion what all of them use.
	Version        uint64         `json:"version"`
	Release        string         `json:"release"` // or the commit of this build
	ClusterVersion uint64         `json:"clusterVersion"`
	Ready          bool           `json:"ready"`
	Members        []MemberStatus `json:"members"`
	// RemovedAt is the index of the configuration that removed this node.
	RemovedAt raft.Index `json:"removedAt,omitempty"`
	// CatchingUp is set while this node receives a snapshot from the leader.
	CatchingUp *CatchingUp `json:"catchingUp,omitempty"`
	// CommitsStalled is set while entries have waited for a commit longer than a write may take.
	CommitsStalled bool `json:"commitsStalled,omitempty"`
	// SplitBrain describes the node's --peers that belong to another cluster, if any.
	SplitBrain string `json:"splitBrain,omitempty"`
}

// MemberStatus is a member as this node sees it. Only a leader knows the others' progress.
type MemberStatus struct {
	Member
	// Reachable is missing on a follower, which does not talk to the others.
	Reachable  *bool       `json:"reachable,omitempty"`
	MatchIndex *raft.Index `json:"matchIndex,omitempty"`
	NextIndex  *raft.Index `json:"nextIndex,omitempty"`
	// CatchingUp is set while the member lacks much.
	CatchingUp *CatchingUp `json:"catchingUp,omitempty"`
}

// loopTimeout is how long the node's loop may take to answer a ping.
const loopTimeout = time.Second

// Ping returns nil if the node's loop answers, or if there is none yet.
func (s *Server) Ping(ctx context.Context) error {
	if s.backend.Info().Cluster == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, loopTimeout)
	defer cancel()
	return s.backend.Node().Ping(ctx)
}

// Status returns what this node knows.
func (s *Server) Status(info Info) StatusReply {
	st := StatusReply{
		Name: info.Name, ID: string(info.ID), Cluster: info.Cluster, State: "none",
		Term: info.Term, Leader: info.Leader.Name(),
		CommitIndex: info.CommitIndex, AppliedIndex: info.LastApplied, LastIndex: info.LastIndex,
		SnapshotIndex: info.SnapshotIndex, RemovedAt: info.RemovedAt, CatchingUp: ofSnapshot(info.Receiving),
		Keys: s.store.Len(), Ready: Ready(s.Checks(info)), Members: []MemberStatus{},
		Version: raft.NewestVersion, Release: Release(), CommitsStalled: commitsStalled(info), SplitBrain: info.SplitBrain,
	}
	if info.Cluster != "" {
		st.State, st.ClusterVersion = info.State.String(), max(info.Version, raft.OldestVersion)
	}
	for _, m := range membersOf(info) {
		st.Members = append(st.Members, s.memberStatus(info, m))
	}
	return st
}

func (s *Server) memberStatus(info Info, m Member) MemberStatus {
	id := raft.NodeID(m.ID)
	ms := MemberStatus{Member: m}
	if info.Leads() || info.Leader == "" {
		reachable := id == info.ID || s.backend.Reachable(id)
		ms.Reachable = &reachable
	}
	for _, p := range info.Peers {
		if p.ID == id {
			ms.MatchIndex, ms.NextIndex = &p.MatchIndex, &p.NextIndex
			ms.CatchingUp = catchingUp(p, info.LastIndex)
		}
	}
	return ms
}

// farBehind is how many entries a member may lack before it counts as catching up. A busy
// leader is always a few entries ahead.
const farBehind = 1000

// CatchingUp is the progress of a node that lacks much of the leader's log.
type CatchingUp struct {
	Percent int    `json:"percent"` // 0 to 99
	Detail  string `json:"detail"`  // a sentence for people
}

// catchingUp returns nil for a member that has nearly everything.
func catchingUp(p raft.PeerStatus, last raft.Index) *CatchingUp {
	if c := ofSnapshot(p.Snapshot); c != nil {
		return c
	}
	if last-min(p.MatchIndex, last) <= farBehind {
		return nil
	}
	return progress(raft.Transferred{Offset: uint64(p.MatchIndex), Size: uint64(last)}, fmt.Sprintf("%d of %d entries", p.MatchIndex, last))
}

// ofSnapshot returns nil if no snapshot is being transferred.
func ofSnapshot(t raft.Transferred) *CatchingUp {
	if t == (raft.Transferred{}) {
		return nil
	}
	return progress(t, fmt.Sprintf("%.1f MB of %.1f MB of a snapshot", float64(t.Offset)/1e6, float64(t.Size)/1e6))
}

// progress is at most 99 %: with everything, a node is not catching up.
func progress(t raft.Transferred, detail string) *CatchingUp {
	percent := min(99, t.Percent())
	return &CatchingUp{percent, fmt.Sprintf("%d %%: %s", percent, detail)}
}
