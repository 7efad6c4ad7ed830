package partition

import (
	cryptorand "crypto/rand"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// These tests check the random choices of the seeded runtime, which is the patched Go runtime of package simruntime.
// A choice must repeat between two runs of a seed. But within a run, it must vary as it does in Go. Otherwise all nodes
// would choose alike, and the suite would miss a state machine that is not deterministic.

func TestTheSeededRuntimeLetsNodesDisagree(t *testing.T) {
	needSeededRuntime(t)
	for name, choose := range randomChoices {
		choices := choicesOfNodes(t, choose)

		assert.True(t, differ(choices), name)
	}
}

func TestTheSeededRuntimeLetsANodeChangeItsChoices(t *testing.T) {
	needSeededRuntime(t)
	for name, choose := range randomChoices {
		var choices []string
		inSeed(t, func() {
			for range samples {
				choices = append(choices, choose())
				time.Sleep(time.Millisecond)
			}
		})

		assert.True(t, differ(choices), name)
	}
}

// A student who prints a map while debugging must still get the same run.
func TestTheSeededRuntimeRepeatsChoicesDespitePrintedMaps(t *testing.T) {
	needSeededRuntime(t)
	for name, choose := range randomChoices {
		printAndChoose := func() string {
			fmt.Fprintln(io.Discard, setOf(smallMap), orderOf(packageMap))
			assert.NoError(t, json.NewEncoder(io.Discard).Encode(setOf(smallMap)))
			return choose()
		}

		withoutPrinting := choicesOfNodes(t, choose)
		withPrinting := choicesOfNodes(t, printAndChoose)

		assert.True(t, slices.Equal(withoutPrinting, withPrinting), name) // A diff of the choices would be huge.
	}
}

// Go lays out a map in three ways. It keeps up to eight keys in one group without hashing them, then uses one table,
// and splits a map that needs more than 1024 slots into several tables.
const smallMap, mediumMap, largeMap = 2, 100, 2000

// packageMap is created before the runtime has a seed.
var packageMap = setOf(largeMap)

// randomChoices has the ways in which a state machine can fail to be deterministic. Each returns what it has chosen.
var randomChoices = map[string]func() string{
	"small map":        func() string { return orderOf(setOf(smallMap)) },
	"large map":        func() string { return orderOf(setOf(largeMap)) },
	"package variable": func() string { return orderOf(packageMap) },
	"maps.Keys":        func() string { return fmt.Sprint(slices.Collect(maps.Keys(setOf(smallMap)))) },
	"reflect":          func() string { return fmt.Sprint(reflect.ValueOf(setOf(smallMap)).MapKeys()[0]) },
	"hash of a map":    successorOfZero,
	"sync.Map":         orderOfSyncMap,
	"select":           selectedCase,
	"maphash":          func() string { return fmt.Sprint(maphash.String(maphash.MakeSeed(), "key")) },
	"math/rand":        func() string { return fmt.Sprint(rand.Uint64()) },
	"crypto/rand":      cryptorand.Text,
}

func setOf(size int) map[int]bool {
	set := map[int]bool{}
	for k := range size {
		set[k] = true
	}
	return set
}

func orderOf(set map[int]bool) string {
	var keys []int
	for key := range set {
		keys = append(keys, key)
	}
	return fmt.Sprint(keys)
}

// successorOfZero returns the key that a loop visits after the key 0. That depends on the map's hash seed, but not on
// where the loop begins.
func successorOfZero() string {
	keys := slices.Collect(maps.Keys(setOf(mediumMap)))
	next := slices.Index(keys, 0) + 1
	return fmt.Sprint(keys[next%len(keys)])
}

func orderOfSyncMap() (order string) {
	var set sync.Map
	for k := range 10 {
		set.Store(k, true)
	}
	for key := range set.Range {
		order += fmt.Sprint(key)
	}
	return order
}

// selectedCase returns which of two ready cases a select takes.
func selectedCase() string {
	closed := make(chan struct{})
	close(closed)
	select {
	case <-closed:
		return "first"
	case <-closed:
		return "second"
	}
}

// inSeed runs f in virtual time, always with the same seed.
func inSeed(t *testing.T, f func()) {
	cryptotest.SetGlobalRandom(t, 1)
	seedRuntime(1, nil)
	synctest.Test(t, func(*testing.T) { f() })
}

// samples is the number of choices that a test compares. It is large because even in Go's own runtime,
// seven of eight loops over two keys begin with the first key.
const samples = 100

// choicesOfNodes lets many goroutines choose at the same instant, like nodes that apply the same entry.
func choicesOfNodes(t *testing.T, choose func() string) []string {
	choices := make([]string, samples)
	inSeed(t, func() {
		var nodes sync.WaitGroup
		for node := range choices {
			nodes.Go(func() { choices[node] = choose() })
		}
		nodes.Wait()
	})
	return choices
}

// differ reports whether any two choices are different.
func differ(choices []string) bool { return slices.Min(choices) != slices.Max(choices) }
