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

// instance is a running call of Register.
type instance struct {
	changes  chan error // receives each argument of OnChange; nil means that the key is listed
	stop     context.CancelFunc
	returned chan error // receives the result of Register
}

// startInstance registers the key "worker" with the value "mine" in the background, with the default TTL of 10 s.
func startInstance(t *testing.T, c *client.Client) instance {
	ctx, stop := context.WithCancel(t.Context())
	i := instance{changes: make(chan error, 100), stop: stop, returned: make(chan error, 1)}
	go func() {
		i.returned <- c.Register(ctx, "worker", "mine", client.RegisterOptions{OnChange: func(err error) { i.changes <- err }})
	}()
	return i
}

// listedInstance starts an instance, and requires its first report to be that its key is listed.
func listedInstance(t *testing.T, c *client.Client) instance {
	i := startInstance(t, c)
	require.NoError(t, <-i.changes)
	return i
}

func TestRegistrationKeepsItsKeyThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 3)
		c := cluster.Client()
		i := listedInstance(t, c)
		before := get(t, c, "worker")
		cluster.Partition(cluster.Nodes[0])
		cluster.Partition(cluster.Nodes[1])
		assert.ErrorIs(t, <-i.changes, client.ErrUnavailable)
		time.Sleep(time.Minute)
		cluster.Heal()
		assert.NoError(t, <-i.changes)
		time.Sleep(30 * time.Second)
		assert.Equal(t, before, get(t, c, "worker"))
		assert.Empty(t, i.changes)
	})
}

func TestRegistrationCreatesAnAbsentKeyAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		i := listedInstance(t, c)
		_, err := c.Delete(t.Context(), "worker")
		require.NoError(t, err)
		assert.Equal(t, client.ErrLeaseLost, <-i.changes)
		assert.NoError(t, <-i.changes)
		assertValue(t, c, "worker", "mine")
	})
}

func TestRegistrationNeverTouchesAnotherOwnersKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		i := listedInstance(t, c)
		theirs := txn(t, c, client.Set("worker", "mine").WithTTL(time.Minute))
		time.Sleep(30 * time.Second)
		i.stop()
		assert.Equal(t, context.Canceled, <-i.returned)
		assert.Equal(t, theirs.Index, get(t, c, "worker").Index)
		assert.Equal(t, theirs.Index+1, set(t, c, "end", ""), "waiting must not fill the log")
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
		assert.WithinRange(t, time.Now(), begin.Add(10*time.Second), begin.Add(16*time.Second))
	})
}

func TestRegistrationDeletesItsKeyWhenItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		i := listedInstance(t, c)
		i.stop()
		assert.Equal(t, context.Canceled, <-i.returned)
		requireAbsent(t, c, "worker")
	})
}

func TestRegistrationLearnsThatAnUnconfirmedKeyIsItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		healed := time.Now().Add(5 * time.Second)
		lossy := proxy(t, node, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if time.Now().Before(healed) {
				loseResponse(w, r, node)
			}
			node.ServeHTTP(w, r)
		}))
		listedInstance(t, open(client.Config{FixedEndpoints: true, RetryTimeout: time.Second}, lossy))
	})
}

func TestRejectedRegistrationReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := startInstance(t, dialThrough(t, respond(403, "permission_denied")))
		assert.ErrorIs(t, <-i.returned, client.ErrRejected)
	})
}

func TestListedRegistrationOutlastsARejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := listedInstance(t, dialThrough(t, onRenewals(pass, respond(401, "unauthorized"))))
		assert.ErrorIs(t, <-i.changes, client.ErrRejected)
		assert.NoError(t, <-i.changes)
	})
}
