package timing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file shows that a busy Go client keeps up with its load when the duration of its calls changes.

// newRegions starts three nodes that are 70 ms apart, and returns a Go client beside node1, the leader.
func newRegions(t *testing.T) (*simcluster.Cluster, *client.Client) {
	if testing.Short() {
		t.Skip("it takes thousands of calls to fill a client's slots for seconds")
	}
	c := simcluster.New(t, 3, simcluster.Delays{Link: 35 * ms, Skew: ms / 5, Fsync: ms, ClientNode: 1})
	require.Equal(t, simcluster.Address(1), c.Leader)
	db, err := client.New(client.Config{Endpoints: append([]string{c.Leader}, c.Followers...), FixedEndpoints: true, Dial: c.Dial})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	_, err = db.Set(t.Context(), "k", "v")
	require.NoError(t, err)
	return c, db
}

// Once the leader is in another region, a write takes two round trips, and 128 slots are too few for this load.
func TestBusyClientKeepsUpAfterTheLeaderHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, db := newRegions(t)
		time.AfterFunc(time.Second, func() {
			_, err := c.Send(c.Leader, simcluster.Request{Method: "POST", Path: "/v1/leader/transfer?to=node2"})
			assert.NoError(t, err)
		})
		writes := steadyCalls{perSecond: 1400, seconds: 10, timeout: 2 * time.Second}
		failed, _ := writes.run(t, func(ctx context.Context) error {
			_, err := db.Set(ctx, "k", "v")
			return err
		})
		assert.Zero(t, failed)
	})
}

// The nearby node rejects a request at once, while a read takes a round trip to the other nodes.
func TestBusyClientKeepsUpAfterARejectedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, db := newRegions(t)
		time.AfterFunc(time.Second, func() {
			_, _, err := db.Page(t.Context(), client.PageOptions{Limit: 20_000})
			assert.ErrorIs(t, err, client.ErrRejected)
		})
		reads := steadyCalls{perSecond: 2500, seconds: 6, timeout: time.Second}
		failed, _ := reads.run(t, func(ctx context.Context) error {
			_, err := db.Get(ctx, "k")
			return err
		})
		assert.Zero(t, failed)
	})
}
