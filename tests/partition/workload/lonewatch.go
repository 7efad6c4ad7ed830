package workload

// This file checks that a node's only watch shows a change, even if the watch begins just as the previous watch ends.
//
// The watchers of watchers.go never test that case, because they keep a watch open at every node. So after they have
// ended, one client opens a watch, sets the watched key, waits for the change, and at once starts over with a new key.

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// runLoneWatches runs a series of watches at a random node of the healed cluster. It skips a cluster with slow links or
// disks.
func runLoneWatches(env *run.Env) {
	const rounds = 10
	node := rand.IntN(env.Size)
	c := env.NewHTTPClient(history.Watches, "lone watcher", node, noTimeout)
	if env.World.Slow {
		return
	}
	for round := range rounds {
		watchOneChange(c, fmt.Sprint("lone/", round))
	}
}

// watchOneChange opens a watch of a new key, and sets the key. The watch must show that change within WatchBound.
func watchOneChange(c *run.HTTPClient, key string) {
	ctx, cancel := context.WithTimeout(c.Ctx, WatchBound)
	defer cancel()
	path := watchPath(model.Query{Prefix: key})
	opened := c.Event(c.String(), "GET %s", path)
	resp, err := c.Open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return // Other workloads check that the node is available.
	}
	defer resp.Body.Close()
	put := c.Send(http.MethodPut, keyPath(key), "")
	if resp.StatusCode != http.StatusOK || put.Outcome != history.Succeeded {
		return // The check needs both an open watch and an acknowledged change.
	}

	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if strings.Contains(lines.Text(), key) {
			c.Checked(history.Watches, 1)
			return
		}
	}
	if c.Ctx.Err() == nil { // An aborted run also ends the watch, which is no violation.
		summary := "a watch in a healthy cluster ended without an acknowledged change"
		c.Violate(verdict.NoProgress, history.Watches, summary, opened, put.Op)
	}
}
