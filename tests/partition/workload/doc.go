// Package workload has the clients that exercise each of dbdb's guarantees, beside the code that checks the guarantee.
// Begin with queue.go, which is the worked example of tests/README.md. workloads.go lists all workloads.
//
// These workloads judge their own responses:
//
//   - queue.go: the waiters for a lock get their turns in order.
//   - lock.go and lease.go: leases on a lock never overlap, and end properly.
//   - ttl.go and registration.go: keys expire neither early nor late, and a live service keeps its key.
//   - retries.go: a late copy of a write gets the result of the first copy.
//   - gateway.go and identity.go: the Go client copes with a gateway, and with a cluster that is replaced.
//   - quota.go and replicas.go: the store stays within its quota, and all nodes end with the same state.
//   - lonewatch.go: a node's only watch shows a change, even if it begins just as the previous watch ends.
//   - ledger.go: each write of a burst takes effect at most once. Package nemesis sends the bursts.
//
// The other workloads share the keys under "app/". They record what they see, and package model judges the record:
//
//   - users.go sends the random operations of generator.go, and record.go records the results.
//   - rawuser.go sends those operations over HTTP. gouser.go and update.go send them through the Go client.
//   - watchers.go starts watches, watch.go runs each watch, and watchstream.go reads its responses.
//   - backup.go exports and imports the keys.
//   - overflow.go writes more data than a page or a node's change buffer holds.
//
// rounds.go sends the operations of package spec, on keys of its own. Package model judges those too.
//
// wire.go has the formats of the HTTP API, for all workloads.
//
// The odds of random choices, such as run.OneIn(4), and the pauses of Env.Think only set the mix of a workload. No
// check depends on their exact values.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
// A user is a goroutine that sends random operations on the keys under "app/". A raw user speaks HTTP to one node, and
// sends each request once. A Go user calls the Go client, which retries.
//
// A keyed write is a write with an idempotency key. Its position is a log index that was committed before the write's
// first attempt. The cluster remembers the results of recent keyed writes only. The position tells the cluster whether
// an earlier attempt could be among the results that it has forgotten.
//
// A marker is the line that ends a scan, or a batch of a watch. It has the log index at which the preceding lines are
// current, and a token with which a watch can resume from there. A reset is a batch that has the whole state of the
// watched keys, in place of their changes.
//
// The world is the configuration that a seed selects (see package cluster). A drill is a scripted fault with checks of
// its own (see package nemesis).
//
// # Adding a guarantee
//
//  1. In tests/partition/history/guarantees.go, add a constant whose comment states it, and a row with its summary.
//  2. Write a function that gets a [run.Env], and add it to [All]. The comment of package run lists what an Env offers.
//     Use keys of your own, because the model expects to see every write under "app/". The workload runs in every
//     seed, unless you list it in cluster.OptionalWorkloads, which also lets shrinking leave it out. Give each
//     violation its kind: it is a wrong result only if no delay could have caused it.
//  3. Run it: make partition FLAGS='-backend virtual -seeds 10'
//  4. Write a mutant that breaks the guarantee, as tests/mutants/catalog/NAME.mutant. Its line "Guarantee:" names the
//     guarantee, as in newest-waiter-gets-the-lock.mutant. See your checker fail: make mutants M=NAME
//  5. Add the guarantee to the table in tests/README.md.
package workload
