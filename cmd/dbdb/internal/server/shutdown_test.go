package server_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/secrets"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// container runs a node that mounts a token file, and restarts the node when it exits.
type container struct {
	cfg   server.Config
	log   testkit.Buffer
	exits atomic.Int32
}

// mount writes the container's mount table. source is the host's name for the token file.
func (c *container) mount(t *testing.T, source string) {
	line := fmt.Sprintf("61 25 8:1 %s %s rw - ext4 /dev/sda1 rw\n", source, c.cfg.SecretPaths["--token-file"])
	testkit.WriteFile(t, c.cfg.MountTable, line)
}

// run returns when the test ends. A restart takes 5 s, and mounts the host's current file.
func (c *container) run(t *testing.T) {
	for t.Context().Err() == nil {
		c.mount(t, "/srv/tokens")
		if err := server.Run(t.Context(), c.cfg); err != nil {
			assert.ErrorIs(t, err, secrets.ErrStaleMount)
			c.exits.Add(1)
			time.Sleep(5 * time.Second)
		}
	}
}

// runInContainers starts the nodes of a cluster, each in a container.
func runInContainers(t *testing.T, size int, stopDelay time.Duration) (testCluster, []*container) {
	tokenFile, err := filepath.EvalSymlinks(testkit.TempFile(t, "tokens", ""))
	require.NoError(t, err)
	var containers []*container
	cluster := newUnstarted(t, size, func(cfg *server.Config) {
		c := &container{cfg: *cfg}
		c.cfg.SecretPaths = map[string]string{"--token-file": tokenFile}
		c.cfg.MountTable = testkit.TempFile(t, "mountinfo", "")
		c.cfg.StopDelay = stopDelay
		c.cfg.Logger = slog.New(slog.NewMultiHandler(cfg.Logger.Handler(), c.log.Logger().Handler()))
		containers = append(containers, c)
	})
	var running sync.WaitGroup
	for _, c := range containers {
		running.Go(func() { c.run(t) })
	}
	t.Cleanup(running.Wait)
	cluster.Leader()
	return cluster, containers
}

// The stop delay exceeds a turn, so the nodes' stops would overlap if they waited that long.
func TestReplacedMountCausesARollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, containers := runInContainers(t, 3, time.Minute)
		db := cluster.Client()
		lease, err := db.Lock(t.Context(), "job", client.LockOptions{})
		require.NoError(t, err)

		for _, c := range containers {
			c.mount(t, "/srv/tokens//deleted")
		}

		for range 90 {
			time.Sleep(time.Second)
			ready := 0
			for _, n := range cluster.Nodes {
				if status := n.Status(); status.Ready && !status.Stopping {
					ready++
				}
			}
			require.GreaterOrEqual(t, ready, 2)
			_, err := db.Set(t.Context(), "x", "1")
			require.NoError(t, err)
		}
		assert.NoError(t, lease.Context().Err())
		for _, c := range containers {
			assert.EqualValues(t, 1, c.exits.Load())
			assert.Contains(t, c.log.String(), "draining: /readyz returns 503")
		}
	})
}

func TestRenameAboveAMountedDirectoryStaysInTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, err := filepath.EvalSymlinks(filepath.Dir(testkit.TempFile(t, "tokens", "")))
		require.NoError(t, err)
		mountOf := func(source string) string {
			return fmt.Sprintf("61 25 8:1 %s %s rw - ext4 /dev/sda1 rw\n", source, dir)
		}
		table := testkit.TempFile(t, "mountinfo", mountOf("/srv/project/secrets"))
		c := newCluster(t, 1, func(cfg *server.Config) {
			cfg.SecretPaths = map[string]string{"--token-file": filepath.Join(dir, "tokens")}
			cfg.MountTable = table
		})

		testkit.WriteFile(t, table, mountOf("/srv/renamed/secrets"))
		time.Sleep(time.Minute)

		c.requireResponse(c.Nodes[0], "GET", "/v1/cluster", 200, "On node1, the mounted secrets may be outdated until a restart")
	})
}
