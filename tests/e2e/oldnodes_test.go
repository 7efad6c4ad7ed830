package e2e

import (
	"context"
	"errors"
	"iter"
	"net"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const oldToken = "0123456789abcdef0123456789abcdef"

// These nodes name their cluster only to a token, and have no request for leaving a lock's queue.
func TestHistoricNodesWorkWithTheNewClient(t *testing.T) {
	old := buildRelease(t, release9)
	servers := startWithToken(t, old, 3)
	db := clientWithToken(t, servers[0], nil)
	t.Run("reads and writes", func(t *testing.T) { readAndWrite(t, db) })
	t.Run("watches", func(t *testing.T) { watchChanges(t, db) })
	t.Run("a waiter gives up", func(t *testing.T) { lockAfterAWaiterGaveUp(t, db) })
	t.Run("registration", func(t *testing.T) { registerAgainAfterADeletion(t, db) })
	t.Run("failover", func(t *testing.T) { failOverToADiscoveredNode(t, servers[2]) })
	t.Run("replaced cluster", func(t *testing.T) { loseALeaseWithItsCluster(t, startWithToken(t, old, 1)[0]) })
}

// startWithToken starts a cluster of a binary that requires oldToken, and waits until all nodes are voters.
func startWithToken(t *testing.T, binary string, size int) []*server {
	tokens := testkit.TempFile(t, "tokens", oldToken+"\n")
	servers := newCluster(t, size)
	for _, s := range servers {
		s.binary = binary
		s.args = append(s.args, "--token-file", tokens)
		s.start()
		s.ready()
	}
	// awaitVoters cannot send a token, so this function asks the CLI.
	allVote := command{line: "dbdb members", want: "…\n" + strings.Repeat("… voter …\n", size) + "…\n"}
	for _, s := range servers {
		awaitShown(t, allVote, func() string {
			output, _ := exec.Command(binary, "--http", s.address(), "members", "--token-file", tokens).CombinedOutput()
			return string(output)
		})
	}
	return servers
}

// clientWithToken returns a client that is configured with one node. If mayDial is set, it can refuse a connection.
func clientWithToken(t *testing.T, s *server, mayDial func(addr string) bool) *dbdb.Client {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if mayDial != nil && !mayDial(addr) {
			return nil, syscall.ECONNREFUSED
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return newGoClient(t, dbdb.Config{Endpoints: []string{s.address()}, Token: oldToken, Dial: dial})
}

func readAndWrite(t *testing.T, db *dbdb.Client) {
	_, err := db.Set(t.Context(), "name", "Ada")
	require.NoError(t, err)
	require.NoError(t, db.Update(t.Context(), func(tx *dbdb.Tx) error {
		e, _ := tx.Get("name")
		tx.SetWithTTL("name", e.Value+" Lovelace", time.Hour)
		return nil
	}))
	e, err := db.Get(t.Context(), "name")
	require.NoError(t, err)
	assert.Equal(t, "Ada Lovelace", e.Value)
	assert.Equal(t, time.Hour, e.TTL)
}

func watchChanges(t *testing.T, db *dbdb.Client) {
	for key, watch := range map[string]func(context.Context, string) iter.Seq2[dbdb.Batch, error]{"a": db.Watch, "b": db.WatchKey} {
		cache := map[string]string{}
		for batch, err := range watch(t.Context(), key) {
			require.NoError(t, err, key)
			batch.ApplyTo(cache)
			if cache[key] == "changed" {
				break
			}
			_, err = db.Set(t.Context(), key, "changed")
			require.NoError(t, err)
		}
	}
}

func lockAfterAWaiterGaveUp(t *testing.T, db *dbdb.Client) {
	first, err := db.Lock(t.Context(), "job", dbdb.LockOptions{Value: "first"})
	require.NoError(t, err)
	_, err = db.Lock(t.Context(), "job", dbdb.LockOptions{MaxWait: 100 * time.Millisecond})
	locked, ok := errors.AsType[*dbdb.LockedError](err)
	require.True(t, ok, "%v", err)
	assert.Equal(t, "first", locked.Holder.Value)

	<-first.Renewed()
	require.NoError(t, first.Release())
	second, err := db.Lock(t.Context(), "job", dbdb.LockOptions{})
	require.NoError(t, err)
	assert.Greater(t, second.Token(), first.Token())
}

func registerAgainAfterADeletion(t *testing.T, db *dbdb.Client) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- db.Register(ctx, "worker/7", "10.0.0.7", dbdb.RegisterOptions{TTL: 2 * time.Second}) }()
	isListed := func() bool {
		_, err := db.Get(t.Context(), "worker/7")
		return err == nil
	}
	testkit.Eventually(t, "the key is created", isListed)
	_, err := db.Delete(t.Context(), "worker/7")
	require.NoError(t, err)
	testkit.Eventually(t, "the key is created again", isListed)
	stop()
	assert.ErrorIs(t, <-ended, context.Canceled)
	assert.False(t, isListed())
}

func failOverToADiscoveredNode(t *testing.T, configured *server) {
	var hasDiscovered atomic.Bool
	db := clientWithToken(t, configured, func(addr string) bool {
		if addr != configured.address() {
			hasDiscovered.Store(true)
		}
		return true
	})
	testkit.Eventually(t, "the client discovers another node", hasDiscovered.Load)
	configured.kill()
	readAndWrite(t, db)
}

// The former holder cannot connect until the key exists again, so only the cluster's ID tells the two keys apart.
func loseALeaseWithItsCluster(t *testing.T, s *server) {
	var isCutOff atomic.Bool
	options := dbdb.LockOptions{TTL: time.Minute}
	former, err := clientWithToken(t, s, func(string) bool { return !isCutOff.Load() }).Lock(t.Context(), "job", options)
	require.NoError(t, err)

	isCutOff.Store(true)
	s.loseData()
	s.start()
	s.ready()
	db := clientWithToken(t, s, nil)
	current, err := db.Lock(t.Context(), "job", options)
	require.NoError(t, err)
	require.Equal(t, former.Token(), current.Token())

	isCutOff.Store(false)
	testkit.Eventually(t, "the former lease ends", func() bool { return former.Context().Err() != nil })
	assert.ErrorIs(t, context.Cause(former.Context()), dbdb.ErrLeaseLost)
	require.NoError(t, former.Release())
	_, err = db.Txn(t.Context(), current.Check())
	assert.NoError(t, err, "the former holder has deleted the key")
}
