package e2e

import (
	"context"
	"sync"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBurstOfCallsKeepsTheClientsLease(t *testing.T) {
	needsFastMachine(t)
	servers := newCluster(t, 3)
	for _, s := range servers {
		s.via = []string{"sh", "-c", `ulimit -n 1024 && exec "$@"`, "sh"}
	}
	startAll(servers)
	c := connectTo(t, servers...)
	lease, err := c.Lock(t.Context(), "job", dbdb.LockOptions{TTL: 3 * time.Second})
	require.NoError(t, err)
	var calls sync.WaitGroup
	for range 5000 {
		calls.Go(func() {
			_, err := c.Get(t.Context(), "job")
			assert.NoError(t, err)
		})
		calls.Go(func() {
			_, err := c.Set(t.Context(), "x", "1")
			assert.NoError(t, err)
		})
	}
	calls.Wait()
	assert.NoError(t, context.Cause(lease.Context()))
}
