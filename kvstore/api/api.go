// Package api defines the JSON responses and error codes that dbdb servers and clients share.
package api

import (
	"slices"
	"strings"

	"dbdb/raft"
)

// MembersReply is the response to GET /v1/members and to a committed membership change.
type MembersReply struct {
	Cluster string   `json:"cluster"`
	Members []Member `json:"members"`
	Founder *Founder `json:"founder,omitempty"` // if this node is one
	Joining bool     `json:"joining,omitempty"` // the node is empty, but a cluster may be about to add it
	// Forming is StatusReply.Forming, but only from the founder.
	Forming string `json:"forming,omitempty"`
}

// Member is one member of the cluster.
type Member struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Role     string `json:"role"` // "voter" or "learner"
	RaftAddr string `json:"raftAddr"`
	HTTPAddr string `json:"httpAddr"`
	// Leaving is set until the removal of the member is committed. Until then it counts.
	Leaving bool `json:"leaving,omitempty"`
}

// Founder is a bootstrap candidate: an empty node that may create a cluster.
type Founder struct {
	ID      string `json:"id"`
	Decided bool   `json:"decided"` // it creates the cluster unless its next poll finds an obstacle
	// Sees lists the candidates that it polls, itself included, separated by spaces. Older releases omit it.
	Sees string `json:"sees,omitempty"`
	// Peers is its --peers, separated by spaces.
	Peers string `json:"peers,omitempty"`
}

// Invitation is the response to GET /join: where to send a join request.
type Invitation struct {
	Cluster  string `json:"cluster"`
	ID       string `json:"id"`
	RaftAddr string `json:"raftAddr"`
}

// TransferReply is the response to POST /v1/leader/transfer.
type TransferReply struct {
	Leader string `json:"leader"` // the name of the new leader
}

// FinalizeReply is the response to POST /v1/upgrade/finalize.
type FinalizeReply struct {
	ClusterVersion uint64 `json:"clusterVersion"`
}

// StatusReply is the response to GET /v1/status: one node's local state.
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
	// Version is the newest protocol version that this node supports; ClusterVersion is the one in use.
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
	// Forming says who is missing while a new cluster rejects writes until a majority of --peers are voters.
	Forming string `json:"forming,omitempty"`
	// Storage is missing in older releases.
	Storage *Storage `json:"storage,omitempty"`
	// Certificate is missing without HTTPS, and in older releases.
	Certificate *Certificate `json:"certificate,omitempty"`
}

// MemberStatus is a member as this node sees it. Only a leader knows the others' progress.
type MemberStatus struct {
	Member
	// Reachable is missing on a follower, which does not talk to the others.
	Reachable  *bool       `json:"reachable,omitempty"`
	MatchIndex *raft.Index `json:"matchIndex,omitempty"`
	NextIndex  *raft.Index `json:"nextIndex,omitempty"`
	// CatchingUp is set while the member lags far behind.
	CatchingUp *CatchingUp `json:"catchingUp,omitempty"`
	// Quota is the storage quota that the member last reported, in bytes, or 0 if it has none.
	Quota int64 `json:"quota,omitempty"`
}

// CatchingUp is the progress of a node that lags far behind the leader.
type CatchingUp struct {
	Percent int    `json:"percent"` // 0 to 99
	Detail  string `json:"detail"`  // a sentence for people
}

// Summary states whether the cluster is available and how many more failures it tolerates.
type Summary struct {
	Text string `json:"text"`
	// Level is "good", "warning" if no node may fail or the store is nearly full, or "bad" if the cluster does not
	// serve or this node is cut off from it.
	Level string `json:"level"`
}

// ClusterReply is the response to GET /v1/cluster: one node's view of all members.
type ClusterReply struct {
	Summary Summary   `json:"summary"`
	Name    string    `json:"name"` // of this node
	Cluster string    `json:"cluster"`
	Leader  string    `json:"leader"` // "" if there is none
	Term    raft.Term `json:"term"`
	Keys    int       `json:"keys"`
	// From and To are the first and the last second of the history, since 1970.
	From  int64        `json:"from"`
	To    int64        `json:"to"`
	Nodes []NodeReport `json:"nodes"`
	// Requests leaves out the seconds without any.
	Requests []Requests  `json:"requests"`
	Events   []NodeEvent `json:"events"` // the newest first
	// StatusReply adds what GET /v1/status answers.
	StatusReply
}

// NodeReport is one member, as this node sees it.
type NodeReport struct {
	Member
	Answers bool `json:"answers"`
	// Refused is why this node has no connection to the running member.
	Refused string `json:"refused,omitempty"`
	// LostData reports that the member's node runs, but without the member's data.
	LostData bool `json:"lostData,omitempty"`
	// Behind reports that the member lacks entries that were committed a second ago.
	Behind bool        `json:"behind"`
	Status StatusReply `json:"status"` // as of its last answer
	// Seen is the Unix time of the member's latest sample.
	Seen int64 `json:"seen"`
	// SyncTime is how long the newest fsyncs took, in microseconds; 0 if there were none.
	SyncTime uint32 `json:"syncTime"`
	Lane     []Span `json:"lane"`
}

// Span is an interval that a node spent in one state.
type Span struct {
	From  int64  `json:"from"`
	To    int64  `json:"to"` // the last second of it
	State string `json:"state"`
	Term  uint64 `json:"term,omitempty"`
}

// Requests holds the cluster's request counts and latencies for one second.
type Requests struct {
	At     int64  `json:"at"` // in seconds since 1970
	Writes uint32 `json:"writes,omitempty"`
	Reads  uint32 `json:"reads,omitempty"`
	Failed uint32 `json:"failed,omitempty"`
	// WriteTime and ReadTime are P99 latencies, in microseconds.
	WriteTime uint32 `json:"writeTime,omitempty"`
	ReadTime  uint32 `json:"readTime,omitempty"`
}

// NodeEvent is an event, and the node that logged it.
type NodeEvent struct {
	Node string `json:"node"`
	Event
}

// Event is something that a node logged.
type Event struct {
	At    int64  `json:"at"` // in microseconds since 1970
	Text  string `json:"text"`
	Grave bool   `json:"grave,omitempty"`
	Start bool   `json:"start,omitempty"` // the process started; older nodes only say so in Text

	// Of a transition of the core:
	Rule   string `json:"rule,omitempty"` // of the paper
	Term   uint64 `json:"term,omitempty"`
	Peer   string `json:"peer,omitempty"`   // the other node, if there is one
	Last   string `json:"last,omitempty"`   // where the log ends, as index@term
	Voters string `json:"voters,omitempty"` // of an election that was won, with commas
}

// IsRaft reports whether the event is a transition of the core, or the start from which those follow.
func (e Event) IsRaft() bool { return e.Rule != "" || e.Start || strings.HasSuffix(e.Text, " starts") }

// Check is a health or readiness check. Reason is empty if it passes.
type Check struct{ Name, Reason string }

// Ready reports whether all checks pass.
func Ready(checks []Check) bool {
	return !slices.ContainsFunc(checks, func(c Check) bool { return c.Reason != "" })
}
