package partition

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file draws the arguments of random operations.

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
	if oneIn(5) {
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
	if oneIn(30) {
		return ""
	}
	value := d.uniqueValue()
	if oneIn(4) {
		value += pick("\xff\xfe\x00", "\"\\<\t\x1f\n", "é€\u2028😀 ")
	}
	if oneIn(25) {
		value = strings.Repeat(value, 1+rand.IntN(d.largestValue)/len(value))
	}
	return value
}

func (d *generator) action(key string) action {
	a := action{kind: deleteKey, key: key}
	if !oneIn(5) {
		a.kind = setKey
		a.value = d.value()
	}
	if a.kind == setKey && oneIn(5) {
		a.ttl = pick(1, 1, 2, 86400)
	}
	// After an unconditional delete or TTL with an unknown outcome, the model must let the key vanish at any time. Half
	// of the hot keys get no such write, so that the model notices if they are lost.
	isSpared := slices.Index(hotKeys, key)%2 == 0
	if oneIn(4) || isSpared && (a.kind == deleteKey || a.ttl != 0) {
		a.condition = d.condition(key)
	}
	return a
}

// condition usually expects the index that the client last saw.
func (d *generator) condition(key string) *uint64 {
	index := d.indexes[key]
	if oneIn(6) {
		index = pick(0, index+1)
	}
	return &index
}

func (d *generator) write() (actions []action) {
	switch {
	case rand.IntN(20+d.values) == 0: // ever more rarely, so that the store stays small
		return []action{{kind: setKey, key: oncePrefix + d.uniqueValue(), value: d.value(), ttl: pick(0, 86400)}}
	case !d.transactions || !oneIn(3):
		return []action{d.action(d.key())}
	case oneIn(20):
		return d.bulkWrite()
	}
	for _, key := range d.distinctKeys(1 + rand.IntN(3)) {
		a := d.action(key)
		if oneIn(4) {
			a = action{kind: checkKey, key: key, condition: d.condition(key)}
		}
		actions = append(actions, a)
	}
	return actions
}

// bulkWrite sets or deletes a run of cold keys, so that the store grows and shrinks.
func (d *generator) bulkWrite() (actions []action) {
	a := action{kind: deleteKey}
	if !oneIn(3) {
		a = action{kind: setKey, value: d.uniqueValue(), ttl: pick(0, 0, 0, 1)}
	}
	first := rand.IntN(d.coldKeys)
	for k := range 1 + rand.IntN(d.coldKeys) {
		a.key = coldKey((first + k) % d.coldKeys)
		actions = append(actions, a)
	}
	return actions
}

// keyRange returns one key, or any prefix of a key.
func (d *generator) keyRange() query {
	key := []rune(d.key())
	if oneIn(4) {
		return query{prefix: string(key), exact: true}
	}
	length := len(appPrefix) + rand.IntN(len(key)-len(appPrefix)+1)
	return query{prefix: string(key[:length])}
}

func (d *generator) page() query {
	q := d.keyRange()
	q.limit = pick(0, 0, 1, 2, 3, 150)
	q.keysOnly = oneIn(4)
	if oneIn(3) {
		q.after = d.key()
	}
	return q
}

// see remembers the indexes in a response, for later conditions.
func (d *generator) see(entries []entry) {
	for _, e := range entries {
		d.indexes[e.key] = e.index
	}
}
