package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file logs the forwarding of writes at debug level. The log lines never include a command's
// keys or values.

func (s *Server) logsDebug() bool { return s.log.Enabled(context.Background(), slog.LevelDebug) }

// logForward logs that this follower sends a write to the leader.
func (s *Server) logForward(leader raft.NodeID) {
	if s.logsDebug() {
		s.log.Debug(s.backend.Info().Name+" forwards the write to "+leader.Name(), "event", "forward", "peer", leader.Name())
	}
}

// logForwarded logs that a follower's write has reached this leader.
func (s *Server) logForwarded() {
	if s.logsDebug() {
		s.log.Debug(s.backend.Info().Name+" receives a forwarded write", "event", "forwarded")
	}
}

// logForwardResult logs how one attempt to forward a write has ended.
func (s *Server) logForwardResult(leader raft.NodeID, result replica.Result, err error) {
	if !s.logsDebug() {
		return
	}
	me := s.backend.Info().Name
	switch {
	case err == nil:
		text := fmt.Sprintf("%s gets the result of entry %d from %s", me, result.Index, leader.Name())
		s.log.Debug(text, "event", "result", "index", uint64(result.Index), "term", uint64(result.Term), "peer", leader.Name())
	case errors.Is(err, raft.ErrOutcomeUnknown):
		s.log.Debug(me+" gets no result from "+leader.Name()+": the outcome is unknown", "event", "no-result", "peer", leader.Name())
	default:
		s.log.Debug(me+" knows that "+leader.Name()+" did not append the write", "event", "no-result", "peer", leader.Name())
	}
}
