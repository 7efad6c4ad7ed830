package main

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/replica"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// leaderBackend is a leader that is asked to hand over.
type leaderBackend struct {
	quietBackend
	cluster.RaftNode
	handOver func(ctx context.Context, to raft.NodeID) error
	asked    int
}

func (b *leaderBackend) Node() cluster.RaftNode { return b }

func (b *leaderBackend) TransferLeadership(ctx context.Context, to raft.NodeID) error {
	b.asked++
	return b.handOver(ctx, to)
}

func (b *leaderBackend) Apply(context.Context, []byte) (replica.Result, error) {
	return replica.Result{Index: 3, Term: 2}, nil
}

func leading() *leaderBackend {
	b := &leaderBackend{quietBackend: quietBackend{info: threeVoters()}}
	b.info.Cluster, b.info.State, b.info.Leader = "3f2a", raft.Leader, b.info.ID
	b.handOver = func(context.Context, raft.NodeID) error { return nil }
	return b
}

// First the node is not ready, then it hands over while it still serves, then it hangs up.
func TestLeaderHandsOverBeforeItStopsServing(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	url := "http://" + l.Addr().String()
	b := leading()
	log := slog.New(slog.DiscardHandler)
	p := &process{log: log, api: httpapi.New(httpapi.Options{Backend: b, Store: kvstore.New(), Logger: log})}
	b.handOver = func(_ context.Context, to raft.NodeID) error {
		assert.Empty(t, to)
		resp, err := http.Get(url + "/readyz")
		require.NoError(t, err)
		body, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		assert.Equal(t, 503, resp.StatusCode)
		assert.Contains(t, string(body), "[-]running failed: this node is stopping\n")
		resp, err = http.Post(url+"/apply", "", strings.NewReader(`{"op":"set","key":"x","value":"1"}`))
		require.NoError(t, err)
		_ = resp.Body.Close()
		assert.Equal(t, 200, resp.StatusCode)
		return nil
	}
	served := make(chan error, 1)
	go func() { served <- p.api.Serve(l) }()
	p.drain(b)
	assert.Equal(t, 1, b.asked)
	assert.ErrorIs(t, <-served, http.ErrServerClosed)
	_, err = net.Dial("tcp", l.Addr().String())
	assert.ErrorContains(t, err, "refused")
}

// A load balancer looks every few seconds. Until then it sends clients.
func TestStoppingNodeServesUntilLoadBalancersHaveNoticed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	b, log := leading(), slog.New(slog.DiscardHandler)
	p := &process{o: options{stopDelay: 200 * time.Millisecond}, log: log, api: httpapi.New(httpapi.Options{Backend: b, Store: kvstore.New(), Logger: log})}
	b.handOver = func(context.Context, raft.NodeID) error { return nil }
	served := make(chan error, 1)
	go func() { served <- p.api.Serve(l) }()
	begin := time.Now()
	go p.drain(b)
	eventually(t, "load balancers are told", func() bool {
		resp, err := http.Get("http://" + l.Addr().String() + "/readyz")
		require.NoError(t, err)
		_ = resp.Body.Close()
		return resp.StatusCode == 503
	})
	resp, err := http.Post("http://"+l.Addr().String()+"/apply", "", strings.NewReader(`{"op":"set","key":"x","value":"1"}`))
	require.NoError(t, err)
	_ = resp.Body.Close()
	assert.Equal(t, 200, resp.StatusCode)
	assert.True(t, resp.Close, "its next request would meet the end of the connection")
	assert.ErrorIs(t, <-served, http.ErrServerClosed)
	assert.GreaterOrEqual(t, time.Since(begin), p.o.stopDelay)
}

func TestOnlyLeaderWithOtherVotersHandsOver(t *testing.T) {
	for name, tc := range map[string]struct {
		edit func(*cluster.Info)
		want int
	}{
		"a leader":       {func(*cluster.Info) {}, 1},
		"a follower":     {func(i *cluster.Info) { i.State = raft.Follower }, 0},
		"a lone leader":  {func(i *cluster.Info) { i.Configuration.Members = i.Configuration.Members[:1] }, 0},
		"with a learner": {func(i *cluster.Info) { i.Configuration.Members[1].Role = raft.Learner }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := leading()
			tc.edit(&b.info)
			handOver(b, slog.New(slog.DiscardHandler))
			assert.Equal(t, tc.want, b.asked)
		})
	}
}

func TestFailedHandOverDelaysStopByTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, log := leading(), &syncBuffer{}
		b.handOver = func(ctx context.Context, _ raft.NodeID) error {
			<-ctx.Done()
			return raft.ErrNoTransfer
		}
		start := time.Now()
		handOver(b, slog.New(slog.NewTextHandler(log, nil)))
		assert.Equal(t, 2*time.Second, time.Since(start))
		assert.Contains(t, log.String(), "leadership transfer failed; the remaining nodes will elect a leader")
	})
}
