package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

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

// hotKeys are few, so that clients conflict. Some are prefixes of others, and some need escaping.
var hotKeys = []string{"app/a", "app/a/", "app/a/b", "app/ab", "app/b", "app/b//../a", `app/b/É "&+%2F?`, "app/d"}

// generator generates the random operations of one client.
type generator struct {
	id           int
	coldKeys     int
	largestValue int
	transactions bool

	values  int               // how many it has drawn
	indexes map[string]uint64 // the index that the client last saw of each key
}

func pick[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }

func coldKey(number int) string { return fmt.Sprintf("%s%03d", coldPrefix, number) }

func (d *generator) key() string {
	if run.OneIn(5) {
		return coldKey(rand.IntN(d.coldKeys))
	}
	return pick(hotKeys...)
}

func (d *generator) distinctKeys(count int) (keys []string) {
	for len(keys) < count {
		if key := d.key(); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// uniqueValue returns a value that no other action writes, so that a read shows which write it saw.
func (d *generator) uniqueValue() string {
	d.values++
	return fmt.Sprintf("%d-%d", d.id, d.values)
}

func (d *generator) value() string {
	if run.OneIn(30) {
		return ""
	}
	value := d.uniqueValue()
	if run.OneIn(4) {
		value += pick("\xff\xfe\x00", "\"\\<\t\x1f\n", "é€\u2028😀 ")
	}
	if run.OneIn(25) {
		value = strings.Repeat(value, 1+rand.IntN(d.largestValue)/len(value))
	}
	return value
}

func (d *generator) action(key string) model.Action {
	a := model.Action{Kind: model.DeleteKey, Key: key}
	if !run.OneIn(5) {
		a.Kind = model.SetKey
		a.Value = d.value()
	}
	if a.Kind == model.SetKey && run.OneIn(5) {
		a.TTL = pick(1, 1, 2, 86400)
	}
	// After an unconditional delete or TTL with an unknown outcome, the model must let the key vanish at any time. Half
	// of the hot keys get no such write, so that the model notices if they are lost.
	isSpared := slices.Index(hotKeys, key)%2 == 0
	if run.OneIn(4) || isSpared && (a.Kind == model.DeleteKey || a.TTL != 0) {
		a.Condition = d.condition(key)
	}
	return a
}

// condition usually expects the index that the client last saw.
func (d *generator) condition(key string) *uint64 {
	index := d.indexes[key]
	if run.OneIn(6) {
		index = pick(0, index+1)
	}
	return &index
}

func (d *generator) write() (actions []model.Action) {
	switch {
	case rand.IntN(20+d.values) == 0: // ever more rarely, so that the store stays small
		return []model.Action{{Kind: model.SetKey, Key: oncePrefix + d.uniqueValue(), Value: d.value(), TTL: pick(0, 86400)}}
	case !d.transactions || !run.OneIn(3):
		return []model.Action{d.action(d.key())}
	case run.OneIn(20):
		return d.bulkWrite()
	}
	for _, key := range d.distinctKeys(1 + rand.IntN(3)) {
		a := d.action(key)
		if run.OneIn(4) {
			a = model.Action{Kind: model.CheckKey, Key: key, Condition: d.condition(key)}
		}
		actions = append(actions, a)
	}
	return actions
}

// bulkWrite sets or deletes a run of cold keys, so that the store grows and shrinks.
func (d *generator) bulkWrite() (actions []model.Action) {
	a := model.Action{Kind: model.DeleteKey}
	if !run.OneIn(3) {
		a = model.Action{Kind: model.SetKey, Value: d.uniqueValue(), TTL: pick(0, 0, 0, 1)}
	}
	first := rand.IntN(d.coldKeys)
	for k := range 1 + rand.IntN(d.coldKeys) {
		a.Key = coldKey((first + k) % d.coldKeys)
		actions = append(actions, a)
	}
	return actions
}

// keyRange returns one key, or any prefix of a key.
func (d *generator) keyRange() model.Query {
	key := []rune(d.key())
	if run.OneIn(4) {
		return model.Query{Prefix: string(key), Exact: true}
	}
	length := len(appPrefix) + rand.IntN(len(key)-len(appPrefix)+1)
	return model.Query{Prefix: string(key[:length])}
}

func (d *generator) page() model.Query {
	q := d.keyRange()
	q.Limit = pick(0, 0, 1, 2, 3, 150)
	q.KeysOnly = run.OneIn(4)
	if run.OneIn(3) {
		q.After = d.key()
	}
	return q
}

// see remembers the indexes in a response, for later conditions.
func (d *generator) see(entries []model.Entry) {
	for _, e := range entries {
		d.indexes[e.Key] = e.Index
	}
}
