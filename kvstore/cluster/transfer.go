package cluster

import (
	"context"
	"encoding/json"
	"errors"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// This file serves an operator's request to transfer leadership (thesis §3.10).

// Transfer makes the named member the leader. If to is empty, the current leader picks a voter.
// The result is an api.TransferReply. On the leader, the request continues in transferLeadership.
func (s *Server) Transfer(ctx context.Context, to string) (json.RawMessage, error) {
	reply, err := s.callLeader(ctx, transferLeadership, []byte(to))
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		err = api.OutcomeUnknown.Because("leadership may or may not have been transferred: check GET /v1/status")
	}
	return reply, err
}

// transferLeadership runs on the leader. The transfer continues in node.Node.TransferLeadership.
func (s *Server) transferLeadership(ctx context.Context, to string) ([]byte, error) {
	info := s.backend.Info()
	var target raft.Member
	if to != "" {
		var err error
		target, err = findMember(info, to)
		switch {
		case err != nil:
			return nil, err
		case target.ID == info.ID:
			return api.JSON(api.TransferReply{Leader: info.Name}), nil
		case target.Role != raft.Voter:
			return nil, api.NotAVoter.Because("%s is a learner: it can lead once it has caught up and become a voter", target.Name())
		}
	}
	if info.IsSoleVoter() {
		return nil, api.NoOtherVoter.Because("%s is the only voter, so no other node can lead", info.Name)
	}
	if err := s.backend.Node().TransferLeadership(ctx, target.ID); err != nil {
		return nil, err
	}

	// Just after a transfer, Info may still show the old term.
	leader := s.awaitLeader(ctx, func(now Info) bool { return now.Term > info.Term })
	if leader == "" {
		return nil, raft.ErrOutcomeUnknown
	}
	if target.ID != "" && leader != target.ID {
		return nil, api.OtherLeader.Because("the leader is now %s, not %s", leader.Name(), target.Name())
	}
	return api.JSON(api.TransferReply{Leader: leader.Name()}), nil
}
