package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var containerMemory = flag.String("memory", "", "run TestQuotaProtectsContainers with this limit, such as 256m")

// With the default quota, runaway writers kill no container, even while one node catches up by snapshot.
func TestQuotaProtectsContainers(t *testing.T) {
	if *containerMemory == "" {
		t.Skip("takes minutes: run it with -memory 256m")
	}
	c := newComposition(t)
	c.upWithMemory(*containerMemory)
	db := connectTo(t, c.servers...)
	for _, load := range []runaway{{writers: 64, valueBytes: 8, fill: 3, overwrite: 200}, {writers: 16, valueBytes: 1e6, fill: 1, overwrite: 1}} {
		t.Logf("%d-byte values", load.valueBytes)
		acknowledged := c.overloadDuringCatchUp(db, load)
		for _, s := range c.servers {
			requireContents(t, s, acknowledged)
			c.checkMemory(s)
		}
		var deletes []dbdb.Op
		for key := range acknowledged {
			deletes = append(deletes, dbdb.Delete(key))
		}
		for batch := range slices.Chunk(deletes, 1000) {
			_, err := db.Txn(t.Context(), batch...)
			require.NoError(t, err)
		}
	}
	_, err := db.Set(t.Context(), "after", strings.Repeat("x", 1e6))
	require.NoError(t, err, "deleting restores writes")
	c.stop(c.servers...)
}

// overloadDuringCatchUp kills a follower when the store is nearly full, so that it must later hold its old
// state and the leader's snapshot at once. It returns the acknowledged values.
func (c *composition) overloadDuringCatchUp(db *dbdb.Client, load runaway) map[string]string {
	t := c.t
	stop := load.start(t, db)
	leader := leaderOf(t, c.servers)
	follower := without(c.servers, leader)[0]
	await := func(what string, done func() bool) {
		t.Helper()
		for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
			require.True(t, time.Now().Before(end) && !t.Failed(), "gave up waiting until %s", what)
		}
	}
	await("the store is nearly full", func() bool { return leader.storage().Warning })
	follower.markDown()
	shell(t, "docker", "kill", c.container(follower))
	// The log keeps a tail behind each snapshot, so it takes two to leave the follower behind.
	for range 2 {
		last := leader.status().LastIndex
		await("the other nodes have compacted their logs", func() bool {
			others := without(c.servers, follower)
			return min(others[0].status().SnapshotIndex, others[1].status().SnapshotIndex) > last
		})
	}
	received := func() int {
		return strings.Count(shell(t, "docker", "logs", c.container(follower)), "snapshot received")
	}
	before := received()
	c.up()
	await(follower.name+" has received a snapshot", func() bool { return received() > before })
	return stop()
}

// runaway is a load whose writers add keys until the quota rejects them, and then also overwrite their keys.
type runaway struct {
	writers, valueBytes int
	fill, overwrite     int // keys per transaction
}

// unknownVersion marks a new key that may or may not exist. Its value is unknownValue.
const unknownVersion = 0

// start returns a function that stops the writers, and returns the acknowledged values.
func (r runaway) start(t *testing.T, db *dbdb.Client) (stop func() map[string]string) {
	running, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	versions := make([][]int, r.writers)
	for w := range versions {
		writers.Go(func() {
			var err error
			versions[w], err = r.write(running, db, w)
			assert.NoError(t, err)
		})
	}
	t.Cleanup(writers.Wait)
	return func() map[string]string {
		cancel()
		writers.Wait()
		all := map[string]string{}
		for w := range versions {
			for k, version := range versions[w] {
				all[runawayKey(w, k)] = r.value(version)
			}
		}
		return all
	}
}

func (r runaway) write(running context.Context, db *dbdb.Client, writer int) (versions []int, err error) {
	set := func(from, to, version int) error {
		var ops []dbdb.Op
		for k := from; k < to; k++ {
			ops = append(ops, dbdb.Set(runawayKey(writer, k), r.value(version)))
		}
		_, err := db.Txn(context.WithoutCancel(running), ops...)
		return err
	}
	rejected := false
	for version := 1; running.Err() == nil; version++ {
		err := set(len(versions), len(versions)+r.fill, version)
		if err == nil {
			versions = append(versions, slices.Repeat([]int{version}, r.fill)...)
			continue
		}
		// The killed node had the first attempt, and the quota rejects all retries.
		if errors.Is(err, dbdb.ErrOutcomeUnknown) {
			return append(versions, slices.Repeat([]int{unknownVersion}, r.fill)...), nil
		}
		if e, _ := errors.AsType[*dbdb.Error](err); !errors.Is(err, dbdb.ErrRejected) || e.Code != "quota_exceeded" {
			return nil, err
		}
		if rejected = true; len(versions) == 0 {
			continue
		}
		from := version * r.overwrite % len(versions)
		to := min(from+r.overwrite, len(versions))
		if err := set(from, to, version); err != nil {
			return nil, err
		}
		copy(versions[from:to], slices.Repeat([]int{version}, to-from))
	}
	if !rejected {
		return nil, errors.New("the quota rejected no write")
	}
	return versions, nil
}

func runawayKey(writer, k int) string { return fmt.Sprintf("%03d/%08d", writer, k) }

func (r runaway) value(version int) string {
	if version == unknownVersion {
		return unknownValue
	}
	return strings.Repeat(fmt.Sprintf("%08d", version), r.valueBytes/8)
}
