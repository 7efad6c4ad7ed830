package e2e

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file has the client that must survive a restore, on processes and in containers.

// application keeps running during a restore. It caches config/ through a watch, and increments a counter.
// It fails the test if either of them sees a store without the keys of the backup.
type application struct {
	t      *testing.T
	client *dbdb.Client

	resets, increments atomic.Int64 // the progress of the cache and of the counter
}

const firstCount = 1000

// startApplication stores the application's keys, and runs it until the test ends.
func startApplication(t *testing.T, servers []*server) *application {
	servers[0].set("config/a", "1")
	servers[0].set("config/b", "2")
	servers[0].set("counter", strconv.Itoa(firstCount))
	a := &application{t: t, client: newGoClient(t, dbdb.Config{Endpoints: addresses(servers)})}
	var running sync.WaitGroup
	running.Go(a.cache)
	running.Go(a.count)
	t.Cleanup(running.Wait)
	testkit.Eventually(t, "the application runs", func() bool { return a.resets.Load() > 0 && a.increments.Load() > 0 })
	return a
}

func (a *application) cache() {
	config := map[string]string{}
	for batch, err := range a.client.Watch(a.t.Context(), "config/") {
		if err != nil {
			continue
		}
		batch.ApplyTo(config)
		assert.Equal(a.t, []string{"config/a", "config/b"}, slices.Sorted(maps.Keys(config)), "the cache lost keys")
		if batch.Reset {
			a.resets.Add(1)
		}
	}
}

func (a *application) count() {
	for a.t.Context().Err() == nil {
		err := a.client.Update(a.t.Context(), a.increment)
		if err == nil {
			a.increments.Add(1)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (a *application) increment(tx *dbdb.Tx) error {
	e, err := tx.Get("counter")
	if err != nil && !errors.Is(err, dbdb.ErrNotFound) {
		return err
	}
	count, _ := strconv.Atoi(e.Value) // a missing counter is 0
	assert.GreaterOrEqual(a.t, count, firstCount, "the counter restarted")
	tx.Set("counter", strconv.Itoa(count+1))
	return nil
}

// awaitRecovery waits until the cache has loaded the new cluster's keys, and the counter advances again.
func (a *application) awaitRecovery() {
	before := a.increments.Load()
	testkit.Eventually(a.t, "the application recovers", func() bool { return a.resets.Load() > 1 && a.increments.Load() > before })
}
