package client_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how Register keeps a key in the store, and what it reports to OnChange.
//
// A registration is listed while its own key exists. Unlike a lease, it outlasts an outage, and creates its key again
// if the key is gone. It recognizes its key by the log index of the key's creation, and not by the value.

// instance is a running call of Register.
type instance struct {
	changes  chan error // receives each argument of OnChange; nil means that the key is listed
	stop     context.CancelFunc
	returned chan error // receives the result of Register
}

// startInstance registers the key "worker" with the value "mine" in the background, with the default TTL of 10 s.
func startInstance(t *testing.T, c *client.Client) instance {
	ctx, stop := context.WithCancel(t.Context())
	worker := instance{changes: make(chan error, 100), stop: stop, returned: make(chan error, 1)}
	go func() {
		options := client.RegisterOptions{OnChange: func(err error) { worker.changes <- err }}
		worker.returned <- c.Register(ctx, "worker", "mine", options)
	}()
	return worker
}

// listedInstance starts an instance, and requires its first report to be that its key is listed.
func listedInstance(t *testing.T, c *client.Client) instance {
	worker := startInstance(t, c)
	require.NoError(t, <-worker.changes)
	return worker
}

func TestRegistrationKeepsItsKeyThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 3)
		c := cluster.Client()
		worker := listedInstance(t, c)
		before := get(t, c, "worker")

		cluster.Partition(cluster.Nodes[0])
		cluster.Partition(cluster.Nodes[1])
		assert.ErrorIs(t, <-worker.changes, client.ErrUnavailable)
		time.Sleep(time.Minute)

		cluster.Heal()
		assert.NoError(t, <-worker.changes)

		time.Sleep(30 * time.Second) // Without renewals, the key would expire in this time.
		assert.Equal(t, before, get(t, c, "worker"))
		assert.Empty(t, worker.changes)
	})
}

func TestRegistrationCreatesAnAbsentKeyAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		worker := listedInstance(t, c)

		_, err := c.Delete(t.Context(), "worker")
		require.NoError(t, err)

		assert.Equal(t, client.ErrLeaseLost, <-worker.changes)
		assert.NoError(t, <-worker.changes)
		assertValue(t, c, "worker", "mine")
	})
}

func TestRegistrationNeverTouchesAnotherOwnersKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		worker := listedInstance(t, c)

		// Another owner overwrites the key, and even uses the same value.
		theirs := txn(t, c, client.Set("worker", "mine").WithTTL(time.Minute))
		time.Sleep(30 * time.Second)
		worker.stop()

		assert.Equal(t, context.Canceled, <-worker.returned)
		assert.Equal(t, theirs.Index, get(t, c, "worker").Index)
		nextIndex := set(t, c, "end", "")
		assert.Equal(t, theirs.Index+1, nextIndex, "the waiting registration added entries to the log")
	})
}

func TestRestartedInstanceWaitsForItsFormerKeyToExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		crashing := dial(node)
		crashed := listedInstance(t, crashing)
		crashing.Close()
		assert.Equal(t, client.ErrClosed, <-crashed.returned)

		begin := time.Now()
		restarted := startInstance(t, dial(node))

		assert.IsType(t, &client.LockedError{}, <-restarted.changes)
		assert.NoError(t, <-restarted.changes)
		// The former key lasts for at least its TTL of 10 s. The upper bound allows for a late expiry.
		assert.WithinRange(t, time.Now(), begin.Add(10*time.Second), begin.Add(16*time.Second))
	})
}

func TestRegistrationDeletesItsKeyWhenItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		worker := listedInstance(t, c)

		worker.stop()

		assert.Equal(t, context.Canceled, <-worker.returned)
		requireAbsent(t, c, "worker")
	})
}

func TestRegistrationLearnsThatAnUnconfirmedKeyIsItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		// The key is created at once, but the responses are lost for longer than RetryTimeout.
		healed := time.Now().Add(5 * time.Second)
		lossy := proxy(t, node, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if time.Now().Before(healed) {
				loseResponse(w, r, node)
			}
			node.ServeHTTP(w, r)
		}))
		c := open(client.Config{FixedEndpoints: true, RetryTimeout: time.Second}, lossy)

		worker := startInstance(t, c)

		assert.NoError(t, <-worker.changes, "the first report must be that the key is listed")
	})
}

func TestRejectedRegistrationReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, respond(403, "permission_denied"))

		worker := startInstance(t, c)

		assert.ErrorIs(t, <-worker.returned, client.ErrRejected)
	})
}

func TestListedRegistrationOutlastsARejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(pass, respond(401, "unauthorized"))) // Every second renewal is rejected.

		worker := listedInstance(t, c)

		assert.ErrorIs(t, <-worker.changes, client.ErrRejected)
		assert.NoError(t, <-worker.changes)
	})
}

func TestRegistrationNamesTheClusterThatFollowsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := newNode(t)
		c, replace := replaceable(own)
		worker := listedInstance(t, c)
		own.cluster.Nodes[0].Stop()
		require.ErrorIs(t, <-worker.changes, client.ErrUnavailable)

		replace(newNode(t))
		time.Sleep(time.Minute)

		require.Len(t, worker.changes, 1)
		assert.ErrorContains(t, <-worker.changes, "belongs to another cluster")
	})
}
