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

// Go keeps up to eight keys in one group without hashing them, and splits a map into tables of 1024 slots.
const smallMap, largeMap = 2, 2000

// packageMap exists before any seed.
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

// successorOfZero depends on the hash seed of a map with one table, but not on where the loop begins.
func successorOfZero() string {
	keys := slices.Collect(maps.Keys(setOf(100)))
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

// samples is large because even without the overlay, seven of eight loops over two keys begin with the first key.
const samples = 100

// choicesOfNodes lets many goroutines choose at the same instant, as nodes do that apply the same entry.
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

func differ(choices []string) bool { return slices.Min(choices) != slices.Max(choices) }

func TestTheSeededRuntimeLetsNodesDisagree(t *testing.T) {
	needSeededRuntime(t)
	for name, choose := range randomChoices {
		assert.True(t, differ(choicesOfNodes(t, choose)), name)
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

func TestTheSeededRuntimeRepeatsChoicesDespitePrintedMaps(t *testing.T) {
	needSeededRuntime(t)
	for name, choose := range randomChoices {
		printAndChoose := func() string {
			fmt.Fprintln(io.Discard, setOf(smallMap), orderOf(packageMap))
			assert.NoError(t, json.NewEncoder(io.Discard).Encode(setOf(smallMap)))
			return choose()
		}
		assert.True(t, slices.Equal(choicesOfNodes(t, choose), choicesOfNodes(t, printAndChoose)), name)
	}
}
