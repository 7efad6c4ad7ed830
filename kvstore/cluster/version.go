package cluster

import (
	"context"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
)

// refuseOldNodes returns an error unless all members understand a version. Another member could never store
// what needs it, nor anything after that.
func (s *Server) refuseOldNodes(ctx context.Context, version uint64) error {
	info := s.backend.Info()
	// After a restart, the node does not know yet that its configuration is committed.
	if version <= max(info.Version, info.Configuration.Version) {
		return nil
	}
	for _, m := range info.Configuration.Members {
		if m.ID == info.ID {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, monitor.PollTimeout)
		r, err := s.monitor.FetchHistory(asking, m, m.Name(), 1)
		cancel()
		if err != nil {
			return api.OtherVersion.Because("this needs version %d on all nodes, and %s does not answer; nothing was done", version, m.Name())
		}
		if speaks := max(r.Status.Version, raft.OldestVersion); speaks < version { // an old node does not tell its own
			return api.OtherVersion.Because("this needs version %d on all nodes, and %s has version %d; nothing was done", version, m.Name(), speaks)
		}
	}
	return nil
}

// raise raises the version of the cluster if all members understand the new one.
func (s *Server) raise(ctx context.Context, to uint64) error {
	if err := s.refuseOldNodes(ctx, to); err != nil {
		return err
	}
	leader, ok := s.backend.Node().(leaderOperations)
	if !ok {
		return raft.ErrNewerVersion
	}
	return leader.RaiseVersion(ctx, to)
}
