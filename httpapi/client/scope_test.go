package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the client with the permission write:app, which covers the key app, but not the prefix app.

// dialAsApp returns a client that has only write:app, and reaches a new node through a proxy.
func dialAsApp(t *testing.T, handle fault) *client.Client {
	tokens := testkit.TempFile(t, "tokens", "root\nscoped write:app\n")
	node := endpointsOf(dbdbtest.NewVirtual(t, 1, dbdbtest.TokenFile(t, tokens)))[0]
	return open(client.Config{FixedEndpoints: true, Token: "scoped"}, proxy(t, node, handle))
}

// Without deduplication, the client could not retry, or its retry would find that the key exists.
func TestWriteWithAPermissionForOneNameIsDeduplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialAsApp(t, onWrites(loseResponse, pass))

		result, err := c.Txn(t.Context(), client.Set("app", "once").If(0))

		require.NoError(t, err)
		assert.Equal(t, result.Index, get(t, c, "app").Index)
	})
}

func TestGetFallsBackToAScanOfOnlyItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialAsApp(t, dropAccept)

		set(t, c, "app", "1")

		assertValue(t, c, "app", "1")
	})
}

func TestWaiterWithoutAQueueWatchesOnlyItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const holdTime = time.Minute / 7 // A waiter that polled would not hit this odd time exactly.
		c := dialAsApp(t, withoutQueues(pass))
		first, err := c.Lock(t.Context(), "app", client.LockOptions{})
		require.NoError(t, err)
		begin := time.Now()
		time.AfterFunc(holdTime, func() { assert.NoError(t, first.Release()) })

		_, err = c.Lock(t.Context(), "app", client.LockOptions{})

		require.NoError(t, err)
		assertAbout(t, holdTime, time.Since(begin))
	})
}
