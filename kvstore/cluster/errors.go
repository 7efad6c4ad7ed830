package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"dbdb/raft"
)

// Problem is why a request failed, as RFC 9457 describes it. Clients may rely on its Code; the rest
// is for people.
type Problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"` // of HTTP
	Code   string `json:"code"`
	Detail string `json:"detail"`

	// Key and Index are those of a condition that failed.
	Key   *string     `json:"key,omitempty"`
	Index *raft.Index `json:"index,omitempty"`
	// Command is the remedy that the Detail of a rejected join quotes.
	Command string `json:"command,omitempty"`
}

// NewProblem returns a kind of problem, without a Detail.
func NewProblem(status int, code, title string) Problem {
	return Problem{Status: status, Code: code, Title: title}
}

// What nodes refuse each other. After 503 and 429 nothing was done; after 504 the outcome is unknown.
// A client that mixes them up loses writes or repeats them.
var (
	invalidJoiner = NewProblem(400, "invalid_joiner", "Invalid joiner")
	unknownMember = NewProblem(404, "unknown_member", "Unknown member")

	nameTaken         = NewProblem(409, "name_taken", "Name taken")
	otherCluster      = NewProblem(409, "other_cluster", "Other cluster")
	addressTaken      = NewProblem(409, "address_taken", "Address taken")
	usedTwice         = NewProblem(409, "used_twice", "Data directory used twice")
	wrongAddress      = NewProblem(409, "wrong_address", "Wrong address")
	otherVersion      = NewProblem(409, "other_version", "Other version")
	leaderUnreachable = NewProblem(409, "leader_unreachable", "Leader unreachable")
	tooManyMembers    = NewProblem(409, "too_many_members", "Too many members")
	lastVoter         = NewProblem(409, "last_voter", "Last voter")
	wouldLoseQuorum   = NewProblem(409, "would_lose_quorum", "Would lose the quorum")
	notAVoter         = NewProblem(409, "not_a_voter", "Not a voter")
	noOtherVoter      = NewProblem(409, "no_other_voter", "No other voter")
	otherLeader       = NewProblem(409, "other_leader", "Other leader")

	Busy = NewProblem(429, "busy", "Busy")

	internalError = NewProblem(500, "internal", "Internal error")

	notMember         = NewProblem(503, "not_member", "Not a member")
	removed           = NewProblem(503, "removed", "Removed")
	noLeader          = NewProblem(503, "no_leader", "No leader")
	notDone           = NewProblem(503, "not_done", "Not done")
	configurationBusy = NewProblem(503, "configuration_busy", "Configuration busy")
	noTransfer        = NewProblem(503, "no_transfer", "Not handed over")
	stopping          = NewProblem(503, "stopping", "Stopping")

	outcomeUnknown = NewProblem(504, "outcome_unknown", "Outcome unknown")
)

func (p *Problem) Error() string { return p.Detail }

// Because returns the problem of one request.
func (p Problem) Because(format string, args ...any) *Problem {
	p.Detail = fmt.Sprintf(format, args...)
	return &p
}

// suggestRemoval adds the command that removes a member. It comes last, because older nodes append flags to Detail.
func (p *Problem) suggestRemoval(name string) *Problem {
	p.Command = "dbdb members remove " + name
	p.Detail += " " + p.Command
	return p
}

// Shorten limits what an answer repeats of a request.
func Shorten(s string) string {
	const most = 64
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…"
}

// Errors of requests, beside those of package raft. Nothing was done.
var (
	errNotMember = errors.New("this process belongs to no cluster yet")
	errRemoved   = errors.New("this node was removed")
)

// Explain returns what an error means to a client. The text of an unexpected error stays
// inside: it may name files or addresses.
func (s *Server) Explain(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}
	switch {
	case errors.Is(err, raft.ErrOutcomeUnknown):
		return outcomeUnknown.Because("the write may or may not have taken effect; retry only if it is idempotent%s", s.lostMajority())
	case errors.Is(err, errNotMember):
		return notMember.Because("%s", s.backend.Info().Waits)
	case errors.Is(err, errRemoved):
		return removed.Because("%s; nothing was done", s.backend.Info().Removal())
	case errors.Is(err, raft.ErrNoLeader), errors.Is(err, raft.ErrNotLeader):
		return noLeader.Because("%s", s.noLeaderDetail())
	case errors.Is(err, raft.ErrBusy):
		return Busy.Because("too many requests are waiting on this node; nothing was done")
	case errors.Is(err, raft.ErrBadMember):
		return tooManyMembers.Because("a cluster has at most %d members; nothing was done", raft.MaxMembers)
	case errors.Is(err, raft.ErrConfigurationBusy):
		return configurationBusy.Because("another membership change is in progress; nothing was done")
	case errors.Is(err, raft.ErrUnknownMember):
		return unknownMember.Because("no such member; nothing was done")
	case errors.Is(err, raft.ErrLastVoter):
		return lastVoter.Because("the only voter cannot be removed; nothing was done")
	case errors.Is(err, raft.ErrNoTransfer):
		return noTransfer.Because("leadership transfer failed; %s is still the leader", s.backend.Info().Name)
	case errors.Is(err, raft.ErrNewerVersion):
		return otherVersion.Because("%s runs an older version of dbdb: run the same one on all nodes; nothing was done", s.backend.Info().Name)
	case errors.Is(err, raft.ErrStopped):
		return stopping.Because("this node is stopping; nothing was done")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return notDone.Because("the request timed out; nothing was done")
	}
	s.log.Error("unexpected error", "err", err)
	return internalError.Because("see this node's log for details")
}

// Panicked logs a panic in a request, and returns its error.
func (s *Server) Panicked(request string, p any) error {
	s.log.Error("panic in a request", "request", request, "panic", p, "stack", string(debug.Stack()))
	return internalError.Because("see this node's log for details")
}
