package workload

// This file is the workload for linearizability, atomicity and exactly-once writes.
//
// Users at every node send random gets, scans and writes, mostly on the same few keys. They record every result, and
// package model checks after the run that one order of the writes explains them all. Once the faults have ended, every
// node must also serve reads and writes again.

import (
	"fmt"
	"math/rand/v2"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
)

// rawUserTimeouts has one timeout for each raw user of a node. The longest timeout lets a user see the response of a
// node that resumes or reconnects. The shorter timeouts keep requests coming during a fault.
var rawUserTimeouts = []time.Duration{run.NodeTimeout, time.Second, 300 * time.Millisecond}

// A user sends requests, and records their results for the model. A rawUser speaks HTTP to one node, and a goUser calls
// the Go client.
type user interface {
	fmt.Stringer
	// get reads one key.
	get(key string)
	// scan returns one page of keys, or nil if the request failed.
	scan(model.Query) *model.Read
	// write performs all of the actions, or none.
	write([]model.Action) history.Outcome
}

// useAPI runs all users until the faults end, and then checks the healed cluster.
func useAPI(env *run.Env) {
	defer env.Recorded.IsComplete.Store(true) // Other workloads wait for this before their final checks.

	const pausePerNode = 7 * time.Millisecond // A larger cluster has more users, so each user pauses for longer.
	meanPause := time.Duration(env.Size) * pausePerNode
	rawUserCount := env.Size * len(rawUserTimeouts)
	goClients := newGoClients(env)

	testkit.Concurrently(rawUserCount+len(goClients), func(k int) {
		gen := newGenerator(env, k+1)
		var u user
		if k < rawUserCount {
			node := k % env.Size
			timeout := rawUserTimeouts[k/env.Size]
			c := env.NewHTTPClient(history.Linearizability, fmt.Sprint("client ", gen.id), node, timeout)
			u = rawUser{HTTPClient: c, gen: gen}
		} else {
			u = goUser{Env: env, client: goClients[k-rawUserCount], gen: gen}
		}
		for env.Running() {
			sendRandom(u, gen)
			env.Think(meanPause)
		}
	})
	useHealedCluster(env)
}

// newGoClients returns a client for each Go user. Three users share a client, as the goroutines of an application do.
// The clients' links lose some responses, which forces the retries that must not repeat a write.
func newGoClients(env *run.Env) []*client.Client {
	if !env.World.Runs(history.ExactlyOnce) {
		return nil
	}
	const secondNode = 1
	shared := env.NewClient(firstNode, &run.ClientLink{Lossy: true})
	private := env.NewClient(secondNode, &run.ClientLink{Lossy: true})
	return []*client.Client{shared, shared, shared, private}
}

// sendRandom has a user perform one random operation.
func sendRandom(u user, gen *generator) {
	const getPercent, scanPercent = 30, 15 // The remaining operations are writes.
	percentile := rand.IntN(100)
	switch {
	case percentile < getPercent:
		u.get(gen.key())
	case percentile < getPercent+scanPercent:
		scanSomePages(u, gen.page())
	default:
		actions := gen.write()
		refreshSomeConditions(u, gen, actions)
		u.write(actions)
	}
}

// scanSomePages reads the first page of a query. After each page, it reads the next page half of the time.
func scanSomePages(u user, q model.Query) {
	for {
		page := u.scan(q)
		hasNextPage := page != nil && page.More && len(page.Entries) > 0
		if !hasNextPage || !run.OneIn(2) {
			return
		}
		q.After = page.Entries[len(page.Entries)-1].Key
	}
}

// refreshSomeConditions reads the keys of about half of the conditions, and makes those conditions expect the index
// that it finds. Other users change the keys so often that few conditions would hold otherwise.
func refreshSomeConditions(u user, gen *generator, actions []model.Action) {
	for _, a := range actions {
		if a.Condition != nil && run.OneIn(2) {
			u.get(a.Key)
			*a.Condition = gen.lastSeen[a.Key]
		}
	}
}

// useHealedCluster requires the Go client, and a raw user of each node, to commit a transaction and to list all keys.
// In some seeds, it first runs the checks of overflow.go, which need a healthy cluster.
func useHealedCluster(env *run.Env) {
	const finalUserID = 0 // The IDs of the other users begin at 1.
	gen := newGenerator(env, finalUserID)
	goClient := env.NewClient(firstNode, &run.ClientLink{NoHandicaps: true})
	withGoClient := goUser{Env: env, client: goClient, gen: gen}
	var rawUsers []user
	for node := range env.Size {
		c := env.NewHTTPClient(history.Linearizability, "final client", node, run.NodeTimeout)
		rawUsers = append(rawUsers, rawUser{HTTPClient: c, gen: gen})
	}
	overflowInSomeSeeds(env, rawUsers[firstNode], gen)

	env.Await("the Go client commits an Update", func() bool {
		outcome := withGoClient.update(nil) // Even without actions, update writes a key of its own.
		return outcome == history.Succeeded
	})
	allUsers := append([]user{withGoClient}, rawUsers...)
	for _, u := range allUsers {
		env.Await(u.String()+" writes and lists keys", func() bool {
			outcome := u.write([]model.Action{
				{Kind: model.SetKey, Key: hotKeys[0], Value: gen.uniqueValue()},
				{Kind: model.DeleteKey, Key: hotKeys[1]},
			})
			if outcome != history.Succeeded {
				return false
			}
			page := u.scan(model.Query{Prefix: appPrefix})
			return page != nil
		})
	}
}
