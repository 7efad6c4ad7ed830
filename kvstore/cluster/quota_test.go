package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/replica"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const testQuota = 10_000

// quotaNode is a fake leader whose proposals a test can delay or lose.
type quotaNode struct {
	*fake
	server  *cluster.Server
	propose func(ctx context.Context, cmd []byte) (replica.Result, error)
	log     strings.Builder
}

func newQuotaNode(quota int64) *quotaNode {
	n := &quotaNode{fake: newFake(node1, node1)}
	n.propose = n.fake.Apply
	n.server = cluster.New(cluster.Options{Backend: n, Store: n.Store, Logger: slog.New(slog.NewTextHandler(&n.log, nil)), Quota: quota})
	return n
}

func (n *quotaNode) Node() cluster.RaftNode { return n }

func (n *quotaNode) Apply(ctx context.Context, cmd []byte) (replica.Result, error) {
	if kvstore.MaxGrowth(cmd) == 0 {
		return n.fake.Apply(ctx, cmd)
	}
	return n.propose(ctx, cmd)
}

func encoded(operations ...kvstore.Operation) []byte {
	cmd, err := kvstore.Encode(kvstore.Command{Operations: operations})
	if err != nil {
		panic(err)
	}
	return cmd
}

func (n *quotaNode) write(operations ...kvstore.Operation) error {
	_, _, err := n.server.Write(context.Background(), encoded(operations...))
	return err
}

// commit applies a write that this leader has not admitted.
func (n *quotaNode) commit(o kvstore.Operation) {
	n.Change(func(i *cluster.Info) {
		i.LastApplied++
		n.Store.Apply(i.LastApplied, encoded(o))
	})
}

// sized sets a key that takes this much of the quota.
func sized(key string, size int) kvstore.Operation {
	return kvstore.Operation{Op: kvstore.Set, Key: []byte(key), Value: make([]byte, size-len(key)-kvstore.KeyOverhead)}
}

func deleted(key string) kvstore.Operation {
	return kvstore.Operation{Op: kvstore.Del, Key: []byte(key)}
}

func locked(key string) kvstore.Operation {
	return kvstore.Operation{Op: kvstore.Set, Key: []byte(key), TTL: 10, Conditional: true}
}

func requireOverQuota(t *testing.T, err error) {
	t.Helper()
	var p *api.Problem
	require.ErrorAs(t, err, &p)
	require.Equal(t, api.QuotaExceeded.Code, p.Code)
}

func TestFullStoreRejectsOnlyGrowth(t *testing.T) {
	n := newQuotaNode(testQuota)
	require.NoError(t, n.write(sized("a", testQuota)))
	requireOverQuota(t, n.write(sized("a", testQuota+1)))
	requireOverQuota(t, n.write(sized("b", 200), deleted("missing")))
	assert.Equal(t, 1, n.Applied(), "a rejected write stays out of the log")
	assert.Equal(t, 1, strings.Count(n.log.String(), "rejecting writes"))
	require.NoError(t, n.write(sized("a", testQuota)), "overwrite")
	require.NoError(t, n.write(deleted("a"), sized("b", testQuota)), "rename")
	require.NoError(t, n.write(sized("b", testQuota-200)), "shrink")
	require.NoError(t, n.write(sized("c", 200)))
}

func TestQuotaCountsWritesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newQuotaNode(testQuota)
		n.propose = func(ctx context.Context, cmd []byte) (replica.Result, error) {
			time.Sleep(time.Second)
			return n.fake.Apply(ctx, cmd)
		}
		var writers sync.WaitGroup
		for k := range 50 {
			writers.Go(func() { _ = n.write(sized(fmt.Sprint(k), 1000)) })
		}
		writers.Wait()
		assert.EqualValues(t, testQuota, n.Store.Size())
	})
}

// timeOut makes a write that enters the log and gets no result.
func (n *quotaNode) timeOut(t *testing.T, o kvstore.Operation) {
	n.propose = func(ctx context.Context, _ []byte) (replica.Result, error) {
		n.Change(func(i *cluster.Info) { i.LastIndex = i.LastApplied + 1 })
		<-ctx.Done()
		return replica.Result{}, raft.ErrOutcomeUnknown
	}
	require.ErrorIs(t, n.write(o), raft.ErrOutcomeUnknown)
	n.propose = n.fake.Apply
}

func TestTimedOutWriteCountsUntilTheLogIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newQuotaNode(testQuota)
		n.timeOut(t, sized("a", 6000))
		requireOverQuota(t, n.write(sized("b", 6000)))
		n.commit(sized("a", 6000))
		require.NoError(t, n.write(sized("b", 4000)))
	})
}

func TestReadBarrierSettlesATimedOutWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newQuotaNode(testQuota)
		n.timeOut(t, sized("a", 6000))
		n.Before = func(context.Context) error { // the quorum returns during the next write's read barrier
			n.commit(sized("a", 6000))
			n.commit(deleted("a"))
			return nil
		}
		require.NoError(t, n.write(sized("b", 6000)))
	})
}

func TestNewLeaderCountsTheWritesOfItsPredecessor(t *testing.T) {
	n := newQuotaNode(testQuota)
	require.NoError(t, n.write(sized("a", 200)))
	n.State.Term += 2
	n.Before = func(context.Context) error { // the inherited entry commits with the next request
		n.commit(sized("a", testQuota))
		return nil
	}
	requireOverQuota(t, n.write(sized("b", 200)))
}

func TestDeposedLeaderDoesNotReject(t *testing.T) {
	n := newQuotaNode(testQuota)
	require.NoError(t, n.write(sized("a", testQuota)))
	n.Before = failing(raft.ErrNoLeader)
	require.ErrorIs(t, n.write(sized("b", 200)), raft.ErrNoLeader)
}

func TestRetryAtAFullStoreIsNeverADefiniteFailure(t *testing.T) {
	for applied, want := range map[bool]error{true: nil, false: raft.ErrOutcomeUnknown} {
		synctest.Test(t, func(t *testing.T) {
			n := newQuotaNode(testQuota)
			n.propose = func(ctx context.Context, cmd []byte) (replica.Result, error) {
				if n.propose = n.fake.Apply; applied {
					_, _ = n.fake.Apply(ctx, cmd)
					n.commit(deleted("a"))
				}
				n.commit(sized("other", testQuota))
				return replica.Result{}, raft.ErrOutcomeUnknown
			}
			assert.Equal(t, want, n.write(sized("a", 200)), "first attempt applied: %v", applied)
		})
	}
}

func TestLocksHaveBoundedHeadroom(t *testing.T) {
	n := newQuotaNode(testQuota)
	require.NoError(t, n.write(sized("a", testQuota)))
	unconditional, large := locked("x"), locked("x")
	unconditional.Conditional, large.Value = false, make([]byte, 2000)
	requireOverQuota(t, n.write(unconditional))
	requireOverQuota(t, n.write(large))
	requireOverQuota(t, n.write(locked("x"), locked("y")))
	var err error
	for k := 0; err == nil && k < 10_000; k++ {
		err = n.write(locked(fmt.Sprint(k)))
	}
	requireOverQuota(t, err)
	assert.InDelta(t, testQuota+1<<20-200, n.Store.Size(), 200)
}

// A writer that claims keys with a TTL and then makes them permanent never holds many locks.
func TestLocksThatBecomePermanentHaveBoundedHeadroom(t *testing.T) {
	n := newQuotaNode(testQuota)
	require.NoError(t, n.write(sized("a", testQuota)))
	var err error
	for k := 0; err == nil && k < 2000; k++ {
		claim := locked(fmt.Sprint(k))
		claim.Value = make([]byte, 1000)
		require.NoError(t, n.write(claim))
		claim.TTL, claim.Conditional = 0, false
		err = n.write(claim)
	}
	requireOverQuota(t, err)
	assert.InDelta(t, testQuota+1<<20, n.Store.Size(), 1500)
}

func TestStoreFarAboveItsQuotaStillGrantsLocks(t *testing.T) {
	n := newQuotaNode(testQuota)
	n.commit(sized("a", 1<<20))
	n.commit(sized("b", 1<<20))
	require.NoError(t, n.write(locked("x")))
	require.NoError(t, n.write(sized("a", 1<<20)))
	requireOverQuota(t, n.write(deleted("a"), sized("c", 1<<20)))
}

func TestLearnersQuotaDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, small := newQuotaNode(testQuota), newFake(node2, node1)
		n.Others = map[raft.NodeID]asked{node2.ID: by(cluster.New(cluster.Options{Backend: small, Store: small.Store, Quota: 500}))}
		n.State.Configuration.Members[1].Role = raft.Learner
		go n.server.Observe(t.Context())
		time.Sleep(time.Second)
		require.NoError(t, n.write(sized("a", 1000)))
		n.Change(func(i *cluster.Info) { i.Configuration.Members = []raft.Member{node1, node2} })
		requireOverQuota(t, n.write(sized("b", 1000)))
	})
}

func TestWarningBeginsAt80Percent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newQuotaNode(testQuota)
		n.State.Configuration.Members = []raft.Member{node1}
		go n.server.Observe(t.Context())
		for _, step := range []struct{ size, warning, logged int }{{7999, 0, 0}, {8000, 1, 1}, {7999, 0, 1}, {8000, 1, 1}, {7000, 0, 1}, {9000, 1, 2}} {
			n.commit(sized("a", step.size))
			synctest.Sleep(2 * time.Second)
			var metrics strings.Builder
			n.server.WriteFigures(&metrics)
			assert.Contains(t, metrics.String(), fmt.Sprintf("dbdb_quota_warning %d\n", step.warning), step)
			assert.Equal(t, step.warning, strings.Count(n.server.Report().Summary.Text, "% of its quota"), step)
			assert.Equal(t, step.logged, strings.Count(n.log.String(), "running out of room"), step)
		}
	})
}

func BenchmarkQuotaCheck(b *testing.B) {
	for name, quota := range map[string]int64{"off": 0, "far below": 1 << 30, "full": 300} {
		b.Run(name, func(b *testing.B) {
			n := newQuotaNode(quota)
			n.commit(sized("key", 300))
			n.propose = func(context.Context, []byte) (replica.Result, error) { return replica.Result{}, nil }
			cmd := encoded(sized("key", 300))
			for b.Loop() {
				_, _, _ = n.server.Write(b.Context(), cmd)
			}
		})
	}
}
