package partition

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/httpapi/client"
)

// clientTimeouts has one timeout for each raw user of a node. The longest lets a user see the response of a node that
// resumes or reconnects. The shorter timeouts keep requests coming during a fault.
var clientTimeouts = []time.Duration{nodeTimeout, time.Second, 300 * time.Millisecond}

// user sends requests of the data API, and records them for the model. See rawuser.go and gouser.go.
type user interface {
	get(key string)
	scan(query) *read // nil if the request failed
	write([]action) outcome
}

// useAPI has users at every node send random operations on the same few keys.
func useAPI(r *run) {
	defer r.api.isComplete.Store(true)
	rawUsers := r.size * len(clientTimeouts)
	var goClients []*client.Client
	if r.world.runs(exactlyOnce) {
		// Three users share a client, as the goroutines of an application do.
		shared := r.newClient(0, &clientLink{lossy: true})
		goClients = []*client.Client{shared, shared, shared, r.newClient(1, &clientLink{lossy: true})}
	}
	concurrently(rawUsers+len(goClients), func(k int) {
		d := r.newGenerator(k + 1)
		var u user
		if k < rawUsers {
			u = rawUser{r.newHTTPClient(linearizability, fmt.Sprint("client ", d.id), k%r.size, clientTimeouts[k/r.size]), d}
		} else {
			u = goUser{r, goClients[k-rawUsers], d}
		}
		for r.running() {
			sendRandom(u, d)
			r.think(time.Duration(r.size) * 7 * time.Millisecond)
		}
	})
	useHealedCluster(r)
}

// newGenerator varies the amount of data by the seed. Much data makes a seed slower, and does not fit every world.
func (r *run) newGenerator(id int) *generator {
	d := &generator{id: id, coldKeys: 20, largestValue: 100, transactions: r.world.runs(atomicity), indexes: map[string]uint64{}}
	if r.world.hasRoom() {
		choices := stream(r.result.Seed, dataStream)
		d.coldKeys = oneOf(choices, d.coldKeys, manyKeys)
		d.largestValue = oneOf(choices, d.largestValue, 6<<10, 40<<10)
	}
	return d
}

func sendRandom(u user, d *generator) {
	switch choice := rand.IntN(100); {
	case choice < 30:
		u.get(d.key())
	case choice < 45:
		q := d.page()
		for page := u.scan(q); page != nil && page.more && len(page.entries) > 0 && oneIn(2); page = u.scan(q) {
			q.after = page.entries[len(page.entries)-1].key
		}
	default:
		actions := d.write()
		for _, a := range actions {
			if a.condition != nil && oneIn(2) { // the condition is likely to hold
				u.get(a.key)
				*a.condition = d.indexes[a.key]
			}
		}
		u.write(actions)
	}
}

// useHealedCluster requires each node, and the Go client, to commit a transaction and to list all keys.
func useHealedCluster(r *run) {
	d := r.newGenerator(0)
	withClient := goUser{r, r.newClient(0, &clientLink{patient: true}), d}
	users := []user{withClient}
	for node := range r.size {
		users = append(users, rawUser{r.newHTTPClient(linearizability, "final client", node, nodeTimeout), d})
	}
	// So much data would block a slow link during the faults. It is also slow to simulate, so few seeds have it.
	if r.world.hasRoom() && r.result.Seed%32 == 31 {
		resumeAcrossOverflow(r.newHTTPClient(watches, "late watcher", 0, nodeTimeout), users[1], d)
	}
	if r.world.hasRoom() && r.result.Seed%8 == 1 {
		overflowPage(users[1], d)
	}
	r.await("the Go client commits an Update", func() bool { return withClient.update(nil) == succeeded })
	for _, u := range users {
		r.await(fmt.Sprint(u, " writes and lists keys"), func() bool {
			wrote := u.write([]action{{kind: setKey, key: hotKeys[0], value: d.uniqueValue()}, {kind: deleteKey, key: hotKeys[1]}})
			return wrote == succeeded && u.scan(query{prefix: appPrefix}) != nil
		})
	}
}

const mebibyte = 1 << 20

// resumeAcrossOverflow resumes a watch that has missed a change, after the history has dropped that change.
func resumeAcrossOverflow(c *httpClient, u user, d *generator) {
	change := func(key string) { u.write([]action{{kind: setKey, key: key, value: d.uniqueValue()}}) }
	// A watch that moves ends its stream after a second.
	w := watch{httpClient: c, watchOptions: watchOptions{moves: true}, query: query{prefix: appPrefix}, since: "0-0"}
	w.stream(c.ctx, w.query.path())
	change(hotKeys[0])
	overflowHistory(c)
	change(hotKeys[1]) // Only a change trims the history.
	w.stream(c.ctx, w.query.path()+"&watch=true&since="+w.since)
	w.goroutines.Wait()
	c.api.addView(w.batches...)
}

// overflowHistory writes more data than the nodes retain for resuming watches. Rejected writes count too.
func overflowHistory(c *httpClient) {
	filler := strings.Repeat("x", mebibyte)
	for range 16 {
		c.sendWith(http.Header{"If-Match": {etag(1)}}, http.MethodPut, keyPath("filler"), filler)
	}
}

// overflowPage stores two values that together exceed a page, and scans them.
func overflowPage(u user, d *generator) {
	for k, size := range []int{mebibyte, 100} {
		value := d.uniqueValue()
		u.write([]action{{kind: setKey, key: coldKey(k), value: value + strings.Repeat("x", size-len(value))}})
	}
	u.scan(query{prefix: coldPrefix, limit: manyKeys})
}

func (r *run) recordRead(d *generator, seen *read) *read {
	d.see(seen.entries)
	r.checked(seen.guarantee, 1)
	r.api.addView(seen)
	return seen
}

// recordWrite records a write. If a condition failed, conflict is what the response says about its key.
func (r *run) recordWrite(d *generator, w write, conflict *entry) {
	if conflict != nil {
		w.Outcome = failed
		w.Text += ", whose condition failed"
		seen := r.recordRead(d, &read{op: w.op, guarantee: w.guarantee, entries: []entry{*conflict}})
		fails := func(a action) bool {
			return a.key == conflict.key && a.condition != nil && *a.condition != conflict.index
		}
		if !slices.ContainsFunc(w.actions, fails) {
			r.violate(w.guarantee, "a write was rejected for a condition that holds, or that it does not have", w.describe(conflict.key), seen.describe(conflict.key))
		}
	}
	if w.Outcome == succeeded && w.index == 0 {
		r.violate(w.guarantee, "a write was acknowledged without its index", w.describe(""))
	}
	if w.Outcome == succeeded {
		r.checked(w.guarantee, 1)
	}
	r.api.addWrite(w)
}
