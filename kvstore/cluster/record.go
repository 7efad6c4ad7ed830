package cluster

import (
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file tells the monitor what it cannot observe itself.

// recordWrite counts a finished write. A write with a stale position was committed like any other, but its
// client is told that the outcome is unknown.
func (s *Server) recordWrite(begin time.Time, res replica.Result, err error) {
	if err == nil && hasStalePosition(res) {
		err = raft.ErrOutcomeUnknown
	}
	s.monitor.Metrics.Record(&s.monitor.Metrics.Writes, begin, err)
}

func hasStalePosition(res replica.Result) bool {
	result, err := kvstore.DecodeResult(res.Index, res.Value)
	return err == nil && result.Outcome == kvstore.StalePosition
}

// CountFailedWrite counts a client's write that failed before it reached Write. The error must not be nil.
func (s *Server) CountFailedWrite(err error) { s.recordWrite(time.Now(), replica.Result{}, err) }

// SetCertificate sets the validity of this node's HTTPS certificate, for the status and its warnings.
func (s *Server) SetCertificate(c api.Certificate) { s.monitor.SetCertificate(c) }
