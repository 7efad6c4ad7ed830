package workload

// This file draws the random keys, values, writes and queries that users send. Package model judges the results, so the
// choices serve two ends: they provoke conflicts, and they make a wrong response easy to tell from a right response.
//
// The odds only set the mix of operations. No check depends on their exact values.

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
)

// A seed has either few or many keys under coldPrefix.
const (
	fewKeys = 20
	// manyKeys span several nodes of the store's tree. They also exceed kvstore's maxCopiedEntries, above which a scan
	// takes another path through the store.
	manyKeys = 200
)

// A seed limits its values to about one of these sizes, in bytes.
const (
	smallValueSize  = 100
	mediumValueSize = 6 << 10
	largeValueSize  = 40 << 10
)

// These TTLs are in seconds.
const (
	noTTL        = 0
	oneSecondTTL = 1
	twoSecondTTL = 2
	oneDayTTL    = 86400 // outlasts every run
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
func newGenerator(env *run.Env, id int) *generator {
	g := &generator{
		id:           id,
		coldKeys:     fewKeys,
		largestValue: smallValueSize,
		transactions: env.World.Runs(history.Atomicity),
		lastSeen:     map[string]uint64{},
	}
	if env.World.TakesHeavyLoad() {
		choices := cluster.Stream(env.Seed, cluster.DataStream) // All generators of a run make the same choices.
		g.coldKeys = cluster.OneOf(choices, fewKeys, manyKeys)
		g.largestValue = cluster.OneOf(choices, smallValueSize, mediumValueSize, largeValueSize)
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

// write returns the actions of one write. Most writes have a single action.
func (g *generator) write() []model.Action {
	isNewKey := run.OneIn(20 + g.valuesDrawn) // New keys become ever rarer, so that the store stays small.
	if isNewKey {
		key := oncePrefix + g.uniqueValue()
		return []model.Action{{Kind: model.SetKey, Key: key, Value: g.value(), TTL: pick(noTTL, oneDayTTL)}}
	}
	isTransaction := g.transactions && run.OneIn(3)
	if !isTransaction {
		return []model.Action{g.action(g.key())}
	}
	isBulk := run.OneIn(20)
	if isBulk {
		return g.bulkTransaction()
	}
	return g.smallTransaction()
}

// smallTransaction sets, deletes or checks up to three keys.
func (g *generator) smallTransaction() (actions []model.Action) {
	keys := g.distinctKeys(1 + rand.IntN(3))
	for _, key := range keys {
		a := g.action(key)
		onlyChecks := run.OneIn(4)
		if onlyChecks {
			a = model.Action{Kind: model.CheckKey, Key: key, Condition: g.condition(key)}
		}
		actions = append(actions, a)
	}
	return actions
}

// bulkTransaction sets or deletes consecutive cold keys, so that the store grows and shrinks.
func (g *generator) bulkTransaction() (actions []model.Action) {
	a := model.Action{Kind: model.DeleteKey}
	isDelete := run.OneIn(3)
	if !isDelete {
		a = model.Action{Kind: model.SetKey, Value: g.uniqueValue(), TTL: pick(noTTL, noTTL, noTTL, oneSecondTTL)}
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
	isDelete := run.OneIn(5)
	if !isDelete {
		a.Kind = model.SetKey
		a.Value = g.value()
		hasTTL := run.OneIn(5)
		if hasTTL {
			a.TTL = pick(oneSecondTTL, oneSecondTTL, twoSecondTTL, oneDayTTL)
		}
	}
	// If an unconditional delete or TTL has an unknown outcome, the model must let the key vanish at any later time.
	// So half of the hot keys are protected from such writes, and the model notices if dbdb loses one of those keys.
	hotKeyNumber := slices.Index(hotKeys, key)
	isProtected := hotKeyNumber >= 0 && hotKeyNumber%2 == 0
	removesKey := a.Kind == model.DeleteKey || a.TTL != noTTL
	isConditional := run.OneIn(4) || (isProtected && removesKey)
	if isConditional {
		a.Condition = g.condition(key)
	}
	return a
}

// condition returns the index that a write expects of a key. Usually that is the index that the user last read.
func (g *generator) condition(key string) *uint64 {
	const absent = 0
	index := g.lastSeen[key]
	isGuess := run.OneIn(6)
	if isGuess {
		index = pick(absent, index+1)
	}
	return &index
}

// --- Queries ---

// page returns the query for the first page of a scan.
func (g *generator) page() model.Query {
	const unlimited, longPage = 0, 150 // A long page has most of manyKeys, but not all.
	q := g.keyRange()
	q.Limit = pick(unlimited, unlimited, 1, 2, 3, longPage)
	q.KeysOnly = run.OneIn(4)
	startsMidway := run.OneIn(3)
	if startsMidway {
		q.After = g.key()
	}
	return q
}

// keyRange returns a query for one key, or for a prefix of a key. The prefix is never shorter than appPrefix.
func (g *generator) keyRange() model.Query {
	key := []rune(g.key())
	isExact := run.OneIn(4)
	if isExact {
		return model.Query{Prefix: string(key), Exact: true}
	}
	length := len(appPrefix) + rand.IntN(len(key)-len(appPrefix)+1)
	return model.Query{Prefix: string(key[:length])}
}

// --- Keys and values ---

// key usually returns a hot key.
func (g *generator) key() string {
	isCold := run.OneIn(5)
	if isCold {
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
	isEmpty := run.OneIn(30)
	if isEmpty {
		return ""
	}
	value := g.uniqueValue()
	isAwkward := run.OneIn(4)
	if isAwkward {
		value += pick(awkwardSuffixes...)
	}
	isLong := run.OneIn(25)
	if isLong {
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
