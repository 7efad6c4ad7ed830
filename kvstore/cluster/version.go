package cluster

import (
	"context"
	"errors"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
)

// HasVersion reports whether the cluster has at least this version. Before it says no, it passes a read
// barrier, because this node may not have learned of a raise yet.
func (s *Server) HasVersion(ctx context.Context, version uint64) (bool, error) {
	if s.backend.Info().Version >= version {
		return true, nil
	}
	err := s.Readable(ctx, false)
	if err == nil {
		err = s.backend.Node().Ping(ctx) // Info is updated only after the round that released the read
	}
	return s.backend.Info().Version >= version, err
}

// Finalize raises the cluster to the newest version of this release, after which no node can be rolled back.
func (s *Server) Finalize(ctx context.Context) (api.FinalizeReply, error) {
	reply := api.FinalizeReply{ClusterVersion: raft.MaxVersion()}
	if done, err := s.HasVersion(ctx, reply.ClusterVersion); done || err != nil {
		return reply, err
	}
	if err := s.refuseOldNodes(ctx, reply.ClusterVersion); err != nil { // an old leader does not know the procedure
		return reply, err
	}
	_, err := s.atLeader(ctx, raiseVersion, []byte{byte(reply.ClusterVersion)})
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		err = api.OutcomeUnknown.Because("the upgrade may or may not have been finalized; it is safe to repeat this")
	}
	return reply, err
}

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
			return api.OtherVersion.Because("this needs version %d on all nodes, and %s is unreachable; nothing was done", version, m.Name())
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
