package cluster

import (
	"context"
	"fmt"

	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/raft/replica"
)

// Backend is the process behind the API. HTTP is served before the process belongs to a
// cluster, so that an operator can ask what it waits for.
type Backend interface {
	// Info never blocks: every request calls it.
	Info() Info
	// Node is this server's part in the cluster. It exists once Info has a Cluster.
	Node() RaftNode
	// Reachable reports whether the last attempt to talk to a member succeeded.
	Reachable(id raft.NodeID) bool
	// Ask sends a message to another member's ClientRequest. The error is raft.ErrOutcomeUnknown
	// if the message may have arrived. After any other error it did not, and never will.
	Ask(ctx context.Context, to raft.NodeID, message []byte) (reply []byte, err error)
	// Greet returns nil if a member answers at a Raft address.
	Greet(ctx context.Context, id raft.NodeID, addr string) error
}

// newerBackend is a Backend that can do what later versions brought.
type newerBackend interface {
	// Connect returns nil if anything listens at an address: a node that joins does not know its cluster yet.
	Connect(ctx context.Context, addr string) error
	// Refusal is why a member that runs has no connection to this node, as with an older version, or "".
	Refusal(id raft.NodeID) string
}

// RaftNode is a node.Node. Its requests end with an error of package raft, or with that of
// a context that ended before anything was done.
type RaftNode interface {
	Apply(ctx context.Context, cmd []byte) (replica.Result, error)
	Read(ctx context.Context) error
	AddLearner(ctx context.Context, m raft.Member) error
	RemoveServer(ctx context.Context, id raft.NodeID) error
	TransferLeadership(ctx context.Context, to raft.NodeID) error
	Ping(ctx context.Context) error
}

// Info is what a process knows without asking others.
type Info struct {
	Name        string // the operator's --node-id
	Cluster     string // "" while the process belongs to none
	Waits       string // what for, in a sentence, while it belongs to none
	New         bool   // it has no data of a cluster
	Founder     *Founder
	Joining     bool   // it is New, but a cluster may be about to add it
	SplitBrain  string // describes listed peers that belong to another cluster, if any
	node.Status        // with the Version of the cluster
}

// Founder is a bootstrap candidate: an empty node that may create a cluster.
type Founder struct {
	ID      string `json:"id"`
	Decided bool   `json:"decided"` // it creates the cluster unless its next poll finds an obstacle
	// Sees lists the candidates that it polls, itself included, separated by spaces. Older releases omit it.
	Sees string `json:"sees,omitempty"`
}

// Leads reports whether the node believes that it is the leader.
func (i Info) Leads() bool { return i.State == raft.Leader }

// removed reports whether the node was removed. A leader that removes itself still leads
// until that is committed.
func (i Info) removed() bool { return i.RemovedAt != 0 && !i.Leads() }

// Removal is the sentence for a node that was removed.
func (i Info) Removal() string { return fmt.Sprintf("%s was removed at index %d", i.Name, i.RemovedAt) }
