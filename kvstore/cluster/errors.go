package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// suggestRemoval adds the command that removes a member. It comes last, because older nodes append flags to Detail.
func suggestRemoval(name string, p *api.Problem) *api.Problem {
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
func (s *Server) Explain(err error) *api.Problem {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p
	}
	switch {
	case errors.Is(err, raft.ErrOutcomeUnknown):
		return api.OutcomeUnknown.Because("the write may or may not have taken effect; retry only if it is idempotent, or with the same Idempotency-Key%s", s.lostMajority())
	case errors.Is(err, errNotMember):
		return api.NotMember.Because("%s", s.backend.Info().Waits)
	case errors.Is(err, errRemoved):
		return api.Removed.Because("%s; nothing was done", s.backend.Info().Removal())
	case errors.Is(err, raft.ErrNoLeader), errors.Is(err, raft.ErrNotLeader):
		return api.NoLeader.Because("%s", s.noLeaderDetail())
	case errors.Is(err, raft.ErrBusy):
		return api.Busy.Because("too many requests are waiting on this node; nothing was done")
	case errors.Is(err, raft.ErrBadMember):
		return api.TooManyMembers.Because("a cluster has at most %d members; nothing was done", raft.MaxMembers)
	case errors.Is(err, raft.ErrConfigurationBusy):
		return api.ConfigurationBusy.Because("another membership change is in progress; nothing was done")
	case errors.Is(err, raft.ErrUnknownMember):
		return api.UnknownMember.Because("no such member; nothing was done")
	case errors.Is(err, raft.ErrLastVoter):
		return api.LastVoter.Because("the only voter cannot be removed; nothing was done")
	case errors.Is(err, raft.ErrNoTransfer):
		return api.NoTransfer.Because("leadership transfer failed; %s is still the leader", s.backend.Info().Name)
	case errors.Is(err, raft.ErrNewerVersion):
		return api.OtherVersion.Because("%s runs an older version of dbdb: run the same one on all nodes; nothing was done", s.backend.Info().Name)
	case errors.Is(err, raft.ErrStopped):
		return api.Stopping.Because("this node is stopping; nothing was done")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return api.NotDone.Because("the request timed out; nothing was done")
	}
	s.log.Error("unexpected error", "err", err)
	return api.Internal.Because("see this node's log for details")
}

// Panicked logs a panic in a request, and returns its error.
func (s *Server) Panicked(request string, p any) error {
	s.log.Error("panic in a request", "request", request, "panic", p, "stack", string(debug.Stack()))
	return api.Internal.Because("see this node's log for details")
}

// lostMajority names the unreachable voters if the quorum is lost, and is empty otherwise.
func (s *Server) lostMajority() string {
	info := s.backend.Info()
	if have, _, _ := Quorum(info, s.backend.Reachable); info.Cluster == "" || have >= info.Configuration.Quorum() {
		return ""
	}
	return ". " + s.noLeaderDetail()
}

// noLeaderDetail explains why no leader served a request, and names the unreachable voters.
func (s *Server) noLeaderDetail() string {
	info := s.backend.Info()
	if info.Forming != "" {
		return info.Forming
	}
	have, voters, missing := Quorum(info, s.backend.Reachable)
	reason := "no leader is elected yet"
	switch {
	case missing != "":
		reason = "not reachable: " + missing
	case info.Leader != "":
		reason = info.Leader.Name() + " is the leader, but the request timed out: check the disks and the links between the nodes"
	}
	return fmt.Sprintf("%s can reach %d of %d voters; %s", info.Name, have, voters, reason)
}
