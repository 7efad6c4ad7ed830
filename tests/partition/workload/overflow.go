package workload

// This file takes scans and watches past two size limits, which the small values of the other writes never reach: the
// bytes in a page, and the bytes in a node's change buffer. That buffer holds the recent changes, from which a watch
// can resume. The functions here only record what they see. Package model checks that nothing was skipped.

import (
	"net/http"
	"strings"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
)

const mebibyte = 1 << 20

// overflowInSomeSeeds runs after the faults, because so much data would block a slow link. The data is also slow to
// simulate, so only a few seeds write it.
func overflowInSomeSeeds(env *run.Env, writer user, gen *generator) {
	if !env.World.TakesHeavyLoad() {
		return
	}
	// One seed in four rounds overflows the change buffer, and one seed of each round a page. No seed does both.
	overflowsChangeBuffer := env.Seed%(4*cluster.WorldsPerRound) == 37
	overflowsPage := env.Seed%cluster.WorldsPerRound == 1
	if overflowsChangeBuffer {
		c := env.NewHTTPClient(history.Watches, "late watcher", firstNode, run.NodeTimeout)
		overflowChangeBuffer(c, writer, gen)
	}
	if overflowsPage {
		overflowPage(writer, gen)
	}
}

// overflowChangeBuffer resumes watches after the change buffer has dropped some of the changes that they missed. Each
// watch starts from another index, so some resume just before the oldest remaining change, and some just after it.
func overflowChangeBuffer(c *run.HTTPClient, writer user, gen *generator) {
	const (
		watchCount      = 5
		changeBufferMiB = 16
		// Each filler takes a mebibyte of the buffer. The extra fillers push the first watches' changes out of it.
		fillerWrites = changeBufferMiB + 2
	)
	filler := strings.Repeat("x", mebibyte)
	changeWatchedKey := func() {
		writer.write([]model.Action{{Kind: model.SetKey, Key: hotKeys[0], Value: gen.uniqueValue()}})
	}

	var watches []*watch
	for k := range fillerWrites {
		if k < watchCount {
			watches = append(watches, beginWithScan(c))
			changeWatchedKey()
		}
		// The condition of this write fails, so the store does not grow. The write fills the change buffer anyway.
		c.SendWith(failingCondition(), http.MethodPut, keyPath("filler"), filler)
	}
	changeWatchedKey() // A node trims its change buffer only when a key changes.

	testkit.Concurrently(len(watches), func(k int) {
		w := watches[k]
		w.stream(c.Ctx, watchPath(w.query)+sinceParameter+w.resumeToken)
		w.goroutines.Wait()
		c.Recorded.AddView(w.batches...)
	})
}

// beginWithScan returns a watch that has only scanned the keys. The scan gives it a resume token.
func beginWithScan(c *run.HTTPClient) *watch {
	w := &watch{
		HTTPClient:  c,
		habits:      watchHabits{changesNodes: true}, // This habit ends each stream after a second.
		query:       model.Query{Prefix: appPrefix},
		resumeToken: resetToken,
	}
	w.stream(c.Ctx, scanPath(w.query))
	return w
}

// overflowPage stores two values that together exceed a page, and scans them.
func overflowPage(u user, gen *generator) {
	valueSizes := []int{mebibyte, smallValueSize}
	for k, size := range valueSizes {
		value := gen.uniqueValue()
		value += strings.Repeat("x", size-len(value))
		u.write([]model.Action{{Kind: model.SetKey, Key: coldKey(k), Value: value}})
	}
	u.scan(model.Query{Prefix: coldPrefix, Limit: manyKeys})
}
