package raft

import (
	"fmt"
	"strings"
)

// This file has the paper's basic types: terms, indexes, entries and roles.

// NodeID identifies a server together with its data directory. It consists of the name that the
// operator chose and a random suffix, as in "node2.7f3a9c". A server whose disk was wiped gets a
// new NodeID, because it has forgotten its votes and its log (thesis §3.8). An application may
// choose its IDs in another way, provided that it never reuses one.
type NodeID string

// NewNodeID joins a name and a suffix, which must not contain a dot.
func NewNodeID(name, suffix string) NodeID { return NodeID(name + "." + suffix) }

// Name returns the operator's name for the server: the NodeID up to its last dot.
func (id NodeID) Name() string {
	if name, _, _ := strings.CutLast(string(id), "."); name != "" {
		return name
	}
	return string(id)
}

// nobody is the paper's null. It stands for a vote that was not cast, or a leader that is unknown.
const nobody NodeID = ""

// Term is a logical clock: each term has at most one leader (§5.1).
type Term uint64

// Index is a position in the log. The first entry has index 1. Index 0 stands for the empty prefix,
// which all logs share.
type Index uint64

// EntryKind says what an entry's Data contains.
type EntryKind uint8

const (
	// EntryNoop is the empty entry with which a leader begins its term (§8).
	EntryNoop EntryKind = iota
	// EntryCommand has a command for the state machine.
	EntryCommand
	// EntryConfiguration has an encoded Configuration (thesis §4.1).
	EntryConfiguration
)

// Entry is one entry of the log: "each entry contains command for state machine, and term
// when entry was received by leader" (Figure 2). Entries are never modified, so logs and
// messages share them.
type Entry struct {
	Index Index
	Term  Term
	Kind  EntryKind
	Data  []byte
}

// String formats an entry as index@term, the notation of scripts and traces.
func (e Entry) String() string { return fmt.Sprintf("%d@%d", e.Index, e.Term) }

// State is a server's role, such as follower or leader (§5.1, Figure 4).
type State uint8

const (
	// A Follower only responds to RPCs from candidates and leaders (rule "Followers 1").
	Follower State = iota
	// A PreCandidate is asking whether it would win an election (thesis §9.6).
	PreCandidate
	// A Candidate has started an election.
	Candidate
	// The Leader replicates its log to all other servers.
	Leader
)

func (s State) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[s]
}
