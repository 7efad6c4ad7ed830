package workload

// This file is the workload for watches: a watch shows every change of its keys in order, and catches up once the
// faults have ended.
//
// Watchers with different habits follow the keys that the users of users.go write. Each watcher runs one watch after
// another. watch.go runs and checks a single watch.

import (
	"fmt"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
)

// noTimeout is the timeout of an HTTP client whose responses are streams.
const noTimeout time.Duration = 0

// watchHabits say how a watcher behaves. With the zero value, it stays with one node and one prefix, over plain HTTP.
type watchHabits struct {
	changesNodes bool // It ends each response after a second, and resumes at the next node.
	stalls       bool // It stops reading for a few seconds now and then.
	switchesKeys bool // It begins a new watch of other keys every few seconds.
	resumesLate  bool // It begins with a scan, and resumes from the scan's token only seconds later.
	usesGoClient bool // It leaves reconnecting and resuming to the Go client.
}

// runWatchers runs a watcher without habits at each node, and several watchers with habits. When they have all ended,
// it runs the check of lonewatch.go.
func runWatchers(env *run.Env) {
	watchers := make([]watchHabits, env.Size)
	watchers = append(watchers,
		watchHabits{changesNodes: true},
		watchHabits{stalls: true},
		watchHabits{switchesKeys: true},
		watchHabits{switchesKeys: true},
		watchHabits{switchesKeys: true, resumesLate: true},
		watchHabits{usesGoClient: true, stalls: true},
		watchHabits{usesGoClient: true, switchesKeys: true},
	)
	testkit.Concurrently(len(watchers), func(k int) { runWatcher(env, k, watchers[k]) })
	runLoneWatches(env)
}

// runWatcher runs one watch after another, until the users have stopped writing.
func runWatcher(env *run.Env, number int, habits watchHabits) {
	c := env.NewHTTPClient(history.Watches, fmt.Sprint("watcher ", number+1), number%env.Size, noTimeout)
	var goClient *client.Client
	if habits.usesGoClient {
		faultlessLink := &run.ClientLink{}
		goClient = env.NewClient(number, faultlessLink)
	}
	const unusedID = 0 // A generator's ID marks its values, and a watcher draws only ranges of keys.
	gen := newGenerator(env, unusedID)

	for env.Ctx.Err() == nil && !env.Recorded.IsComplete.Load() {
		w := watch{HTTPClient: c, habits: habits, goClient: goClient}
		// With none of these tokens can a node resume, so the watch must begin with the whole state.
		const noToken = ""
		w.resumeToken = pick(noToken, resetToken, foreignToken)
		w.query.Prefix = pick(appPrefix, appPrefix+"a", appPrefix+"b")
		if habits.switchesKeys {
			w.query = gen.keyRange()
			w.query.KeysOnly = !habits.usesGoClient && run.OneIn(4) // The Go client's Watch always asks for values.
		}
		w.run()
		c.NextNode()
	}
}
