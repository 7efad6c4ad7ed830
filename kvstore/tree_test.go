package kvstore

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// keyOrders are the orders in which tests write or delete the keys numbered 0 to n-1.
var keyOrders = []func(r *rand.Rand, n int) []int{
	func(r *rand.Rand, n int) []int { return slices.Sorted(slices.Values(r.Perm(n))) },
	func(r *rand.Rand, n int) []int {
		return slices.SortedFunc(slices.Values(r.Perm(n)), func(a, b int) int { return b - a })
	},
	(*rand.Rand).Perm,
}

// threeLevels is enough keys to split, rotate and merge inner nodes too.
const threeLevels = 7000

func numberedKey(k int) string { return fmt.Sprintf("a/numbered/key/%06d", k) }

// modeledTree is a tree and the map that it must equal.
type modeledTree struct {
	*tree[int]
	model map[string]int
}

func TestTreeAndItsCopiesBehaveLikeMaps(t *testing.T) {
	for seed := range len(keyOrders) * len(keyOrders) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		current := modeledTree{new(tree[int]), map[string]int{}}
		var copies []modeledTree
		change := func(k int, isSet bool) {
			key, value := numberedKey(k), 1+r.IntN(1000)
			want := current.model[key]
			var old int
			var existed bool
			if isSet {
				old, existed = current.Set(key, value)
				current.model[key] = value
			} else {
				old, existed = current.Delete(key)
				delete(current.model, key)
			}
			if old != want || existed != (want > 0) {
				t.Fatalf("seed %d: %s had %d (%t), not %d", seed, key, old, existed, want)
			}
			if r.IntN(2000) == 0 {
				copies = append(copies, modeledTree{current.Copy(), maps.Clone(current.model)})
			}
		}
		for _, k := range keyOrders[seed%len(keyOrders)](r, threeLevels) {
			change(k, true)
		}
		for range 1000 {
			change(r.IntN(threeLevels), r.IntN(2) == 0)
		}
		for _, k := range keyOrders[seed/len(keyOrders)](r, threeLevels) {
			change(k, false)
		}
		for _, c := range append(copies, current) {
			c.check(t, "")
			c.check(t, numberedKey(r.IntN(threeLevels)))
		}
	}
}

// check compares the tree with its model, beginning at a key.
func (m modeledTree) check(t *testing.T, from string) {
	require.Equal(t, len(m.model), m.Len())
	requireBalanced(t, m.root, true)
	want := slices.Sorted(maps.Keys(m.model))
	first, _ := slices.BinarySearch(want, from)
	var keys []string
	m.Ascend(from, func(key string, value int) bool {
		keys = append(keys, key)
		got, _ := m.Get(key)
		return value == m.model[key] && got == value
	})
	require.True(t, slices.Equal(want[first:], keys), "the keys and values from %q", from)
}

func requireBalanced(t *testing.T, n *treeNode[int], isRoot bool) (height int) {
	require.True(t, (isRoot || len(n.items) >= minItems) && len(n.items) <= maxItems, "a node has %d items", len(n.items))
	if n.isLeaf() {
		return 1
	}
	require.Len(t, n.children, len(n.items)+1)
	height = requireBalanced(t, n.children[0], false)
	for _, child := range n.children[1:] {
		require.Equal(t, height, requireBalanced(t, child, false))
	}
	return height + 1
}
