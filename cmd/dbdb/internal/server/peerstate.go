package server

import (
	"errors"

	"dbdb/kvstore/api"
)

// probe is the result of asking one peer for its members.
type probe struct {
	api.MembersReply // zero unless the peer sent one
	addr             string
	err              error
}

// peerState is what a probe shows about a peer's data.
type peerState int

const (
	// In the first three states, nothing is known. The peer may have data.
	peerUnreachable peerState = iota // The connection failed.
	peerNoAccess                     // It accepts connections, but its response cannot be read; see accessError.
	peerStarting                     // It responds without a list of members: it is starting, has halted, or is not dbdb.

	peerEmpty   // It has no data. If its response has a Founder, it may create a cluster.
	peerJoining // It has no data, but a cluster may be about to add it.
	peerMember  // It belongs to a cluster.
)

// state is the only function that tells a nil list of members from an empty list. A node proves that
// it has no data by sending "members": []. If that field is null or missing, or the response is an
// error, the list is nil and proves nothing.
func (p probe) state() peerState {
	_, hasNoAccess := errors.AsType[noAccessError](p.err)
	switch {
	case hasNoAccess:
		return peerNoAccess
	case p.err != nil:
		return peerUnreachable
	case p.Cluster != "":
		return peerMember
	case p.Members == nil:
		return peerStarting
	case p.Joining:
		return peerJoining
	}
	return peerEmpty
}

// mayHaveData is false only if the peer has said that it has no data.
func (p probe) mayHaveData() bool { return p.state() != peerEmpty && p.state() != peerJoining }
