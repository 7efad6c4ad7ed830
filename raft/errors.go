package raft

import "errors"

// What a client's request can end with. All but ErrOutcomeUnknown mean that nothing
// was done and nothing will be.
var (
	// ErrNotLeader means that this server does not lead, or is about to hand over.
	ErrNotLeader = errors.New("raft: not the leader")
	// ErrNoLeader means that no leader confirmed a read in time.
	ErrNoLeader = errors.New("raft: no leader")
	// ErrBusy means that too many requests are pending.
	ErrBusy = errors.New("raft: too many pending requests")
	// ErrStopped means that this server is stopping.
	ErrStopped = errors.New("raft: stopped")
	// ErrOutcomeUnknown means that the command is in the log of a server that stopped
	// leading: a later leader may commit it or drop it. A client that takes this for a
	// failure and retries may have the command carried out twice (thesis §6.3).
	ErrOutcomeUnknown = errors.New("raft: outcome unknown")

	// ErrConfigurationBusy means that the configuration cannot change yet: another change
	// is not committed, the leader has not committed an entry of its own term, or it is
	// about to hand over.
	ErrConfigurationBusy = errors.New("raft: a configuration change is in progress")
	// ErrBadMember means that a server cannot be added: its id or an address is too long,
	// or there are MaxMembers already.
	ErrBadMember = errors.New("raft: a member's names are too long, or there are too many members")
	// ErrUnknownMember means that no such server is a member.
	ErrUnknownMember = errors.New("raft: not a member")
	// ErrLastVoter means that a cluster cannot lose its only voter.
	ErrLastVoter = errors.New("raft: the only voter cannot be removed")
	// ErrNoTransfer means that this server still leads: no voter answers, or the chosen
	// one did not catch up in time.
	ErrNoTransfer = errors.New("raft: leadership transfer failed")
)

// ErrNewerVersion is why a server ends that meets a command or a snapshot in a later format than
// it knows. If it skipped one, it would answer reads with old values.
var ErrNewerVersion = errors.New("a newer version is needed")
