package workload

// This file draws the random keys, values, writes and queries that users send. Package model judges the results, so the
// choices serve two ends: they provoke conflicts, and they leave the model few excuses for a wrong response.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
)

const (
	// appPrefix is the prefix of every key that the model checks.
	appPrefix = "app/"
	// Keys under coldPrefix change rarely, so their TTLs have time to expire.
	coldPrefix = appPrefix + "cold/"
	// Keys under oncePrefix are written once, so no later write hides their loss.
	oncePrefix = appPrefix + "once/"
	// manyKeys is enough keys to span several nodes of the store's tree, and more than a scan copies.
	manyKeys = 200
)

// These TTLs are in seconds.
const (
	noTTL     = 0
	oneDayTTL = 86400 // outlasts every run
)

// hotKeys are few, so that users conflict. Some are prefixes of others, and some need escaping.
var hotKeys = []string{"app/a", "app/a/", "app/a/b", "app/ab", "app/b", "app/b//../a", `app/b/É "&+%2F?`, "app/d"}

// awkwardSuffixes test how values are encoded. They have invalid UTF-8, characters that JSON escapes, and characters of
// several bytes.
var awkwardSuffixes = []string{"\xff\xfe\x00", "\"\\<\t\x1f\n", "é€\u2028😀 "}

// A generator draws the operations of one user.
type generator struct {
	id           int  // makes the values differ from those of other users
	coldKeys     int  // how many keys there are under coldPrefix
	largestValue int  // roughly, in bytes
	transactions bool // whether a write may have several actions

	valuesDrawn int
	lastSeen    map[string]uint64 // for each key, the index that the user last read
}

// newGenerator lets the seed decide how much data there is. Much data slows a run down, and does not fit a cluster
// that has a quota or is slow.
func newGenerator(r *run.Env, id int) *generator {
	g := &generator{
		id:           id,
		coldKeys:     20,
		largestValue: 100,
		transactions: r.World.Runs(history.Atomicity),
		lastSeen:     map[string]uint64{},
	}
	if r.World.TakesHeavyLoad() {
		choices := cluster.Stream(r.Seed, cluster.DataStream) // All generators of a run make the same choices.
		g.coldKeys = cluster.OneOf(choices, g.coldKeys, manyKeys)
		g.largestValue = cluster.OneOf(choices, g.largestValue, 6<<10, 40<<10)
	}
	return g
}

// remember notes the indexes in a response, for later conditions.
func (g *generator) remember(entries []model.Entry) {
	for _, e := range entries {
		g.lastSeen[e.Key] = e.Index
	}
}

// --- Writes ---

// write returns the actions of one write.
func (g *generator) write() []model.Action {
	switch {
	case run.OneIn(20 + g.valuesDrawn): // New keys become ever rarer, so that the store stays small.
		key := oncePrefix + g.uniqueValue()
		return []model.Action{{Kind: model.SetKey, Key: key, Value: g.value(), TTL: pick(noTTL, oneDayTTL)}}
	case !g.transactions || !run.OneIn(3):
		return []model.Action{g.action(g.key())}
	case run.OneIn(20):
		return g.bulkTransaction()
	default:
		return g.smallTransaction()
	}
}

// smallTransaction sets, deletes or checks up to three keys.
func (g *generator) smallTransaction() (actions []model.Action) {
	keys := g.distinctKeys(1 + rand.IntN(3))
	for _, key := range keys {
		a := g.action(key)
		if run.OneIn(4) {
			a = model.Action{Kind: model.CheckKey, Key: key, Condition: g.condition(key)}
		}
		actions = append(actions, a)
	}
	return actions
}

// bulkTransaction sets or deletes consecutive cold keys, so that the store grows and shrinks.
func (g *generator) bulkTransaction() (actions []model.Action) {
	a := model.Action{Kind: model.DeleteKey}
	if !run.OneIn(3) {
		a = model.Action{Kind: model.SetKey, Value: g.uniqueValue(), TTL: pick(noTTL, noTTL, noTTL, 1)}
	}
	first := rand.IntN(g.coldKeys)
	count := 1 + rand.IntN(g.coldKeys)
	for k := range count {
		a.Key = coldKey((first + k) % g.coldKeys)
		actions = append(actions, a)
	}
	return actions
}

// action usually sets the key, and otherwise deletes it.
func (g *generator) action(key string) model.Action {
	a := model.Action{Kind: model.DeleteKey, Key: key}
	if !run.OneIn(5) {
		a.Kind = model.SetKey
		a.Value = g.value()
		if run.OneIn(5) {
			a.TTL = pick(1, 1, 2, oneDayTTL)
		}
	}
	// If an unconditional delete or TTL has an unknown outcome, the model must let the key vanish at any later time.
	// Every other hot key is protected from such writes, so that the model notices if dbdb loses that key.
	hotKeyNumber := slices.Index(hotKeys, key)
	isProtected := hotKeyNumber >= 0 && hotKeyNumber%2 == 0
	removesKey := a.Kind == model.DeleteKey || a.TTL != noTTL
	if run.OneIn(4) || (isProtected && removesKey) {
		a.Condition = g.condition(key)
	}
	return a
}

// condition returns the index that a write expects of a key. Usually that is the index that the user last read.
func (g *generator) condition(key string) *uint64 {
	const absent = 0
	index := g.lastSeen[key]
	if run.OneIn(6) {
		index = pick(absent, index+1)
	}
	return &index
}

// --- Queries ---

// page returns the query for the first page of a scan.
func (g *generator) page() model.Query {
	const unlimited = 0
	q := g.keyRange()
	q.Limit = pick(unlimited, unlimited, 1, 2, 3, 150)
	q.KeysOnly = run.OneIn(4)
	if run.OneIn(3) {
		q.After = g.key()
	}
	return q
}

// keyRange returns a query for one key, or for a prefix of a key. The prefix is never shorter than appPrefix.
func (g *generator) keyRange() model.Query {
	key := []rune(g.key())
	if run.OneIn(4) {
		return model.Query{Prefix: string(key), Exact: true}
	}
	length := len(appPrefix) + rand.IntN(len(key)-len(appPrefix)+1)
	return model.Query{Prefix: string(key[:length])}
}

// --- Keys and values ---

// key usually returns a hot key.
func (g *generator) key() string {
	if run.OneIn(5) {
		return coldKey(rand.IntN(g.coldKeys))
	}
	return pick(hotKeys...)
}

func (g *generator) distinctKeys(count int) (keys []string) {
	for len(keys) < count {
		key := g.key()
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

func coldKey(number int) string { return fmt.Sprintf("%s%03d", coldPrefix, number) }

// value returns a unique value, which may be large or hard to encode. Rarely, it returns the empty value.
func (g *generator) value() string {
	if run.OneIn(30) {
		return ""
	}
	value := g.uniqueValue()
	if run.OneIn(4) {
		value += pick(awkwardSuffixes...)
	}
	if run.OneIn(25) {
		size := rand.IntN(g.largestValue)
		value = strings.Repeat(value, 1+size/len(value))
	}
	return value
}

// uniqueValue returns a value that no other write has, so that a read shows which write it saw.
func (g *generator) uniqueValue() string {
	g.valuesDrawn++
	return fmt.Sprintf("%d-%d", g.id, g.valuesDrawn)
}

// pick returns a random choice. Listing a choice twice makes it twice as likely.
func pick[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }
