package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
)

func repliedMembers(info Info) api.MembersReply {
	reply := api.MembersReply{Cluster: info.Cluster, Members: monitor.Members(info), Founder: info.Founder, Joining: info.Joining}
	if info.Leads() { // the other nodes only repeat it
		reply.Forming = info.Forming
	}
	return reply
}

// Members returns the members that this node knows. Only a new node has none; one that is starting does
// not know its cluster yet.
func (s *Server) Members() (api.MembersReply, error) {
	info := s.backend.Info()
	if info.Cluster == "" && !info.New {
		return api.MembersReply{}, errNotMember
	}
	return repliedMembers(info), nil
}

// Remove removes a member, and returns a MembersReply with those that remain, once the configuration
// without the member is committed (thesis §4.2).
func (s *Server) Remove(ctx context.Context, name string) (rest json.RawMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.writeDeadline)
	defer cancel()
	leader := s.backend.Info().Leader
	rest, err = s.atLeader(ctx, removeServer, []byte(name))
	isLeader := name == leader.Name() || name == string(leader)
	switch {
	case errors.Is(err, raft.ErrOutcomeUnknown) && isLeader && s.hasLeft(ctx, leader):
		return JSON(repliedMembers(s.backend.Info())), nil
	case errors.Is(err, raft.ErrOutcomeUnknown):
		err = api.OutcomeUnknown.Because("%s may or may not have been removed: check GET /v1/members", name)
	case errors.Is(err, raft.ErrNotLeader):
		err = api.NoLeader.Because("%s; removing a member requires a quorum: %s", s.noLeaderDetail(), lostForGood)
	}
	return rest, err
}

// hasLeft waits until the removal of a leader is committed. The others close their connections to it as soon
// as their logs have the removal, so its answer does not arrive.
func (s *Server) hasLeft(ctx context.Context, leader raft.NodeID) bool {
	for Pause(ctx, leaderPoll) {
		if !slices.ContainsFunc(monitor.Members(s.backend.Info()), func(m api.Member) bool { return m.ID == string(leader) }) {
			return true
		}
	}
	return false
}

// removeServer is the leader's part. It makes one removal at a time: each of two may be
// harmless, and both together leave no majority.
func (s *Server) removeServer(ctx context.Context, name string) (rest []byte, err error) {
	// The next removal must wait for the outcome of this one even if the client hangs up.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.writeDeadline)
	defer cancel()
	if err := s.removals.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.removals.Release(1)
	info := s.backend.Info()
	m, err := find(info, name)
	// An earlier request may have removed it, without an answer so far. This one waits for the same one.
	again := slices.IndexFunc(info.Leaving, func(m raft.Member) bool { return m.Name() == name || string(m.ID) == name })
	if again >= 0 {
		m, err = info.Leaving[again], nil
	} else if err == nil {
		err = s.refuseRemoval(info, m)
	}
	if err != nil {
		return nil, err
	}
	switch err := s.backend.Node().RemoveServer(ctx, m.ID); {
	case again >= 0 && errors.Is(err, raft.ErrUnknownMember): // it is removed
	case again >= 0 && errors.Is(err, raft.ErrConfigurationBusy):
		return nil, raft.ErrOutcomeUnknown
	case err != nil:
		return nil, err
	}
	info = s.backend.Info()
	info.Leaving = nil // that is committed, but Info may be a moment old
	return JSON(repliedMembers(info)), nil
}

// lostForGood is the way out that needs no majority.
const lostForGood = "if it is permanently lost, stop a survivor and run dbdb recover on it"

// refuseRemoval refuses to remove a member if this leader cannot reach a majority of the remaining
// voters. Such a configuration could never be committed, and neither could any later write.
func (s *Server) refuseRemoval(info Info, m raft.Member) error {
	if m.Role != raft.Voter {
		return nil
	}
	rest := info
	rest.Configuration.Members = slices.DeleteFunc(slices.Clone(info.Configuration.Members), func(other raft.Member) bool { return other.ID == m.ID })
	have, voters, missing := Quorum(rest, s.backend.Reachable)
	switch {
	case voters == 0:
		return api.LastVoter.Because("%s is the only voter: without it the cluster could not store anything", m.Name())
	case have < rest.Configuration.Quorum():
		return api.WouldLoseQuorum.Because("without %s, %d of %d voters would be up, and a quorum is %d; not reachable: %s. Start them, or remove them first; %s",
			m.Name(), have, voters, rest.Configuration.Quorum(), missing, lostForGood)
	}
	return nil
}

// find returns the member with this whole id, or with this name.
func find(info Info, name string) (raft.Member, error) {
	if m, ok := info.Configuration.Member(raft.NodeID(name)); ok {
		return m, nil
	}
	var names []string
	for _, m := range info.Configuration.Members {
		if m.Name() == name {
			return m, nil
		}
		names = append(names, m.Name())
	}
	return raft.Member{}, api.UnknownMember.Because("unknown member %q; the members are %s", Shorten(name), strings.Join(names, ", "))
}

// Quorum counts the voters that a node can reach, itself included, and lists the missing ones
// with their Raft addresses: "node2 (localhost:2222), node3 (…)".
func Quorum(info Info, reachable func(raft.NodeID) bool) (have, voters int, missing string) {
	voters, members := info.Configuration.Voters(), missingVoters(info, reachable)
	return voters - len(members), voters, withAddresses(members)
}

func missingVoters(info Info, reachable func(raft.NodeID) bool) (missing []raft.Member) {
	for _, m := range info.Configuration.Members {
		if m.Role == raft.Voter && m.ID != info.ID && !reachable(m.ID) {
			missing = append(missing, m)
		}
	}
	return missing
}

func withAddresses(members []raft.Member) string {
	var names []string
	for _, m := range members {
		names = append(names, fmt.Sprintf("%s (%s)", m.Name(), m.RaftAddr))
	}
	return strings.Join(names, ", ")
}
