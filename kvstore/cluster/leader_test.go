package cluster_test

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// replaceableInfo is a backend whose Info may change during a request.
type replaceableInfo struct {
	cluster.Backend
	info atomic.Pointer[cluster.Info]
}

func (b *replaceableInfo) Info() cluster.Info { return *b.info.Load() }

func TestRequestAtAStoppedNodeWaitsOnlyIfItWillReopen(t *testing.T) {
	for forming, want := range map[string]error{"": raft.ErrStopped, "node1 awaits its peers": nil} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(node1, node1)
			leading, stopped := f.Info(), f.Info()
			stopped.Stopped = true
			stopped.State, stopped.Leader = raft.Follower, ""
			stopped.SameLeader = t.Context()
			stopped.Forming = forming
			backend := &replaceableInfo{Backend: f}
			backend.info.Store(&stopped)
			s := cluster.New(cluster.Options{Backend: backend, Store: f.Store, Logger: slog.New(slog.DiscardHandler)})
			time.AfterFunc(50*time.Millisecond, func() { backend.info.Store(&leading) })

			begin := time.Now()
			_, err := s.WithLeader(t.Context(), func(raft.Member, bool) (bool, error) { return true, nil })
			assert.Equal(t, want, err)
			assert.Less(t, time.Since(begin), 100*time.Millisecond)
		})
	}
}
