package cluster

import (
	"context"
	"encoding/json"
	"errors"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// Transfer transfers leadership to a member, or to any if to is empty (thesis §3.10). It returns a TransferReply.
func (s *Server) Transfer(ctx context.Context, to string) (json.RawMessage, error) {
	reply, err := s.atLeader(ctx, transferLeadership, []byte(to))
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		err = api.OutcomeUnknown.Because("leadership may or may not have been transferred: check GET /v1/status")
	}
	return reply, err
}

// transferLeadership is the leader's part. It returns a TransferReply.
func (s *Server) transferLeadership(ctx context.Context, to string) ([]byte, error) {
	before := s.backend.Info()
	var target raft.Member
	if to != "" {
		var err error
		switch target, err = find(before, to); {
		case err != nil:
			return nil, err
		case target.ID == before.ID:
			return JSON(api.TransferReply{Leader: before.Name}), nil
		case target.Role != raft.Voter:
			return nil, api.NotAVoter.Because("%s is a learner: it can lead once it has caught up and become a voter", target.Name())
		}
	}
	if before.Configuration.Voters() == 1 && before.Configuration.IsVoter(before.ID) {
		return nil, api.NoOtherVoter.Because("%s is the only voter, so no other node can lead", before.Name)
	}
	if err := s.backend.Node().TransferLeadership(ctx, target.ID); err != nil {
		return nil, err
	}
	return s.newLeader(ctx, before, target)
}

// newLeader waits until the new leader is known. Until then Info may be from the old term. On a
// slow link, the election takes several attempts.
func (s *Server) newLeader(ctx context.Context, before Info, target raft.Member) ([]byte, error) {
	for {
		now := s.backend.Info()
		switch {
		case now.Term <= before.Term || now.Leader == "":
		case target.ID != "" && now.Leader != target.ID:
			return nil, api.OtherLeader.Because("the leader is now %s, not %s", now.Leader.Name(), target.Name())
		default:
			return JSON(api.TransferReply{Leader: now.Leader.Name()}), nil
		}
		if !Pause(ctx, leaderPoll) {
			return nil, raft.ErrOutcomeUnknown
		}
	}
}
