package main

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// quietBackend knows an Info and nothing else.
type quietBackend struct {
	cluster.Backend
	mu   sync.Mutex
	info cluster.Info
}

func (b *quietBackend) Info() cluster.Info {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.info
}

func (b *quietBackend) leader(id raft.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.info.Leader = id
}

func (b *quietBackend) Greet(context.Context, raft.NodeID, string) error { return nil }
func (b *quietBackend) Reachable(id raft.NodeID) bool                    { return id == "node3.c" }

func threeVoters() cluster.Info {
	i := cluster.Info{Name: "node1"}
	i.ID, i.Configuration.Members = "node1.a", []raft.Member{
		{ID: "node1.a", Role: raft.Voter, RaftAddr: "localhost:2221"},
		{ID: "node2.b", Role: raft.Voter, RaftAddr: "localhost:2222"},
		{ID: "node3.c", Role: raft.Voter, RaftAddr: "localhost:2223"},
		{ID: "node4.d", Role: raft.Learner, RaftAddr: "localhost:2224"},
	}
	return i
}

func TestMonitorWarnsAfterTwoSecondsAndThenEveryFive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, log := &quietBackend{info: threeVoters()}, &syncBuffer{}
		ctx, cancel := context.WithCancel(t.Context())
		go monitorQuorum(ctx, b, slog.New(slog.NewTextHandler(log, nil)))
		lines := func() int {
			return strings.Count(log.String(), "have 2 of 3 voters, not reachable: node2 (localhost:2222)")
		}
		for _, step := range []struct {
			after time.Duration
			want  int
		}{{1900 * time.Millisecond, 0}, {500 * time.Millisecond, 1}, {4 * time.Second, 1}, {time.Second, 2}, {5 * time.Second, 3}} {
			time.Sleep(step.after)
			synctest.Wait()
			assert.Equal(t, step.want, lines())
		}
		b.leader("node3.c")
		time.Sleep(time.Minute)
		assert.Equal(t, 3, lines(), "there is a leader")
		b.leader("")
		time.Sleep(1500 * time.Millisecond)
		synctest.Wait()
		assert.Equal(t, 3, lines(), "an election takes a moment")
		time.Sleep(time.Second)
		synctest.Wait()
		assert.Equal(t, 4, lines())
		cancel()
		synctest.Wait()
	})
}

func TestMonitorNamesNoReachableVoter(t *testing.T) {
	info := threeVoters()
	info.Configuration.Members = append(info.Configuration.Members[:1:1], info.Configuration.Members[2:]...)
	assert.Equal(t, "waiting for a leader: have 2 of 2 voters", waitingFor(info, &quietBackend{}))
	assert.Contains(t, waitingFor(cluster.Info{}, &quietBackend{}), "log is empty")
}

func TestMonitorIsSilentOnRemovedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, b, log := fakeNode(options{})
		removed(&b.info)
		go monitorQuorum(t.Context(), b, p.log)
		time.Sleep(time.Minute)
		assert.Empty(t, log.String())
	})
}
