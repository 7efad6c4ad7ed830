package cluster

import (
	"context"
	"runtime/debug"
	"strings"

	"dbdb/raft"
)

// Release names the build of this process: its release, or its commit if it has none.
func Release() string {
	info, _ := debug.ReadBuildInfo()
	parts := strings.Split(info.Main.Version, "-") // between releases: v1.2.1-0.20261231235959-2564bd55988b
	return parts[len(parts)-1]
}

// newerNode is a RaftNode that can do what later versions brought.
type newerNode interface {
	RaiseVersion(ctx context.Context, to uint64) error
	AsLeader(ctx context.Context, f func()) error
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
		asking, cancel := context.WithTimeout(ctx, observeTimeout)
		r, err := s.askHistory(asking, m, m.Name(), 1)
		cancel()
		if err != nil {
			return otherVersion.Because("this needs version %d on all nodes, and %s does not answer; nothing was done", version, m.Name())
		}
		if speaks := max(r.Status.Version, raft.OldestVersion); speaks < version { // an old node does not tell its own
			return otherVersion.Because("this needs version %d on all nodes, and %s has version %d; nothing was done", version, m.Name(), speaks)
		}
	}
	return nil
}

// raise raises the version of the cluster if all members understand the new one.
func (s *Server) raise(ctx context.Context, to uint64) error {
	if err := s.refuseOldNodes(ctx, to); err != nil {
		return err
	}
	node, ok := s.backend.Node().(newerNode)
	if !ok {
		return raft.ErrNewerVersion
	}
	return node.RaiseVersion(ctx, to)
}
