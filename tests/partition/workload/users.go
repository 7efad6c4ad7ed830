package workload

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// clientTimeouts has one timeout for each raw user of a node. The longest lets a user see the response of a node that
// resumes or reconnects. The shorter timeouts keep requests coming during a fault.
var clientTimeouts = []time.Duration{run.NodeTimeout, time.Second, 300 * time.Millisecond}

// user sends requests of the data API, and records them for the model. See rawuser.go and gouser.go.
type user interface {
	get(key string)
	scan(model.Query) *model.Read // nil if the request failed
	write([]model.Action) history.Outcome
}

// useAPI has users at every node send random operations on the same few keys.
func useAPI(r *run.Env) {
	defer r.Recorded.IsComplete.Store(true)
	rawUsers := r.Size * len(clientTimeouts)
	var goClients []*client.Client
	if r.World.Runs(history.ExactlyOnce) {
		// Three users share a client, as the goroutines of an application do.
		shared := r.NewClient(0, &run.Link{Lossy: true})
		goClients = []*client.Client{shared, shared, shared, r.NewClient(1, &run.Link{Lossy: true})}
	}
	testkit.Concurrently(rawUsers+len(goClients), func(k int) {
		d := newGenerator(r, k+1)
		var u user
		if k < rawUsers {
			u = rawUser{r.NewHTTPClient(history.Linearizability, fmt.Sprint("client ", d.id), k%r.Size, clientTimeouts[k/r.Size]), d}
		} else {
			u = goUser{r, goClients[k-rawUsers], d}
		}
		for r.Running() {
			sendRandom(u, d)
			r.Think(time.Duration(r.Size) * 7 * time.Millisecond)
		}
	})
	useHealedCluster(r)
}

// newGenerator varies the amount of data by the seed. Much data makes a seed slower, and does not fit every world.
func newGenerator(r *run.Env, id int) *generator {
	d := &generator{id: id, coldKeys: 20, largestValue: 100, transactions: r.World.Runs(history.Atomicity), indexes: map[string]uint64{}}
	if r.World.HasRoom() {
		choices := cluster.Stream(r.Seed, cluster.DataStream)
		d.coldKeys = cluster.OneOf(choices, d.coldKeys, manyKeys)
		d.largestValue = cluster.OneOf(choices, d.largestValue, 6<<10, 40<<10)
	}
	return d
}

func sendRandom(u user, d *generator) {
	switch choice := rand.IntN(100); {
	case choice < 30:
		u.get(d.key())
	case choice < 45:
		q := d.page()
		for page := u.scan(q); page != nil && page.More && len(page.Entries) > 0 && run.OneIn(2); page = u.scan(q) {
			q.After = page.Entries[len(page.Entries)-1].Key
		}
	default:
		actions := d.write()
		for _, a := range actions {
			if a.Condition != nil && run.OneIn(2) { // the condition is likely to hold
				u.get(a.Key)
				*a.Condition = d.indexes[a.Key]
			}
		}
		u.write(actions)
	}
}

// useHealedCluster requires each node, and the Go client, to commit a transaction and to list all keys.
func useHealedCluster(r *run.Env) {
	d := newGenerator(r, 0)
	withClient := goUser{r, r.NewClient(0, &run.Link{Patient: true}), d}
	users := []user{withClient}
	for node := range r.Size {
		users = append(users, rawUser{r.NewHTTPClient(history.Linearizability, "final client", node, run.NodeTimeout), d})
	}
	// So much data would block a slow link during the faults. It is also slow to simulate, so few seeds have it.
	if r.World.HasRoom() && r.Seed%32 == 30 {
		resumeAcrossOverflow(r.NewHTTPClient(history.Watches, "late watcher", 0, run.NodeTimeout), users[1], d)
	}
	if r.World.HasRoom() && r.Seed%8 == 1 {
		overflowPage(users[1], d)
	}
	r.Await("the Go client commits an Update", func() bool { return withClient.update(nil) == history.Succeeded })
	for _, u := range users {
		r.Await(fmt.Sprint(u, " writes and lists keys"), func() bool {
			wrote := u.write([]model.Action{{Kind: model.SetKey, Key: hotKeys[0], Value: d.uniqueValue()}, {Kind: model.DeleteKey, Key: hotKeys[1]}})
			return wrote == history.Succeeded && u.scan(model.Query{Prefix: appPrefix}) != nil
		})
	}
}

const mebibyte = 1 << 20

// resumeAcrossOverflow resumes watches that have missed changes, after the change buffer has dropped some of those changes. Each
// watch ended at another index, so some resume just before the oldest change that is left, and some just after it.
func resumeAcrossOverflow(c *run.HTTPClient, u user, d *generator) {
	const watches, changeBufferMiB = 5, 16
	filler := strings.Repeat("x", mebibyte)
	change := func() { u.write([]model.Action{{Kind: model.SetKey, Key: hotKeys[0], Value: d.uniqueValue()}}) }
	var ended []*watch
	for k := range changeBufferMiB + 2 {
		if k < watches {
			// A watch that moves ends its stream after a second.
			w := &watch{HTTPClient: c, watchOptions: watchOptions{moves: true}, query: model.Query{Prefix: appPrefix}, since: "0-0"}
			w.stream(c.Ctx, scanPath(w.query))
			ended = append(ended, w)
			change()
		}
		// A rejected write fills the change buffer too.
		c.SendWith(http.Header{"If-Match": {etag(1)}}, http.MethodPut, keyPath("filler"), filler)
	}
	change() // Only a change trims the history.
	testkit.Concurrently(len(ended), func(k int) {
		w := ended[k]
		w.stream(c.Ctx, scanPath(w.query)+"&watch=true&since="+w.since)
		w.goroutines.Wait()
		c.Recorded.AddView(w.batches...)
	})
}

// overflowPage stores two values that together exceed a page, and scans them.
func overflowPage(u user, d *generator) {
	for k, size := range []int{mebibyte, 100} {
		value := d.uniqueValue()
		u.write([]model.Action{{Kind: model.SetKey, Key: coldKey(k), Value: value + strings.Repeat("x", size-len(value))}})
	}
	u.scan(model.Query{Prefix: coldPrefix, Limit: manyKeys})
}

// recordRead adds a read to the history, and lets the generator learn from it.
func recordRead(r *run.Env, d *generator, seen *model.Read) *model.Read {
	d.see(seen.Entries)
	r.Checked(seen.Guarantee, 1)
	r.Recorded.AddView(seen)
	return seen
}

// recordWrite records a write. If a condition failed, conflict is what the response says about its key.
func recordWrite(r *run.Env, d *generator, w model.Write, conflict *model.Entry) {
	if conflict != nil {
		w.Outcome = history.Failed
		w.Text += ", whose condition failed"
		seen := recordRead(r, d, &model.Read{Op: w.Op, Guarantee: w.Guarantee, Entries: []model.Entry{*conflict}})
		fails := func(a model.Action) bool {
			return a.Key == conflict.Key && a.Condition != nil && *a.Condition != conflict.Index
		}
		if !slices.ContainsFunc(w.Actions, fails) {
			summary := "a write was rejected for a condition that holds, or that it does not have"
			r.Violate(verdict.WrongResult, w.Guarantee, summary, w.Describe(conflict.Key), seen.Describe(conflict.Key))
		}
	}
	if w.Outcome == history.Succeeded && w.Index == 0 {
		r.Violate(verdict.WrongResult, w.Guarantee, "a write was acknowledged without its index", w.Describe(""))
	}
	if w.Outcome == history.Succeeded {
		r.Checked(w.Guarantee, 1)
	}
	r.Recorded.AddWrite(w)
}
