package cluster_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/tests/testkit/apitest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const renewX = "/v1/kv/x?renew=true"

// addExpiringKey sets x with a TTL in the node's store, through a leader that shares it.
func addExpiringKey(t *testing.T, f *fake) {
	lf := newFake(node1, node1)
	lf.Store, lf.State.Version = f.Store, kvstore.TTLVersion
	require.Equal(t, 200, send(newServer(t, lf), "POST", "/apply", expiring).Code)
	f.Change(func(i *cluster.Info) { i.Version = kvstore.TTLVersion })
}

func TestRenewalDoesNotWaitForALeaderThatHasASuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 3)
		require.Equal(t, 200, c.call(c.Nodes[1], "POST", "/apply", expiring).Code)
		c.requirePromptFailover(t, func(follower *dbdbtest.Node) {
			assert.Equal(t, 204, c.call(follower, "POST", renewX, "").Code)
		})
	})
}

// The follower has applied neither the key nor the version that the key needs.
func TestLaggingFollowerCatchesUpBeforeItDeniesARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, lf := leaderServer(t)
		addExpiringKey(t, lf)
		s, f := followerOf(t, by(leader))
		f.Before = func(context.Context) error { // the read barrier
			addExpiringKey(t, f)
			return nil
		}
		assert.Equal(t, 204, send(s, "POST", renewX, "").Code)
	})
}

// Otherwise a former holder would keep the lock of a dead successor alive.
func TestRenewalForAnotherIndexDoesNotRestartTheTTL(t *testing.T) {
	leader, lf := leaderServer(t)
	addExpiringKey(t, lf)
	lf.Store.SetTickInterval(time.Second)
	expiresWithin := func(seconds int) (expired bool) {
		for range seconds {
			lf.Store.Tick(lf.State.Term, func([]byte) error { expired = true; return nil })
		}
		return expired
	}
	require.False(t, expiresWithin(25))
	requireProblem(t, send(leader, "POST", renewX, "", apitest.Header("If-Match", `"3"`)).Result(), 412, "condition_failed")
	assert.True(t, expiresWithin(25))
}
