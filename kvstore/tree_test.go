package kvstore

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file tests the copy-on-write B-tree by comparing it with a map.

// keysForThreeLevels is more keys than a tree of two levels can hold. With this many keys, inner nodes
// also split, borrow items and merge.
const keysForThreeLevels = 7000

// The test fills a tree, changes random keys, and empties the tree. Along the way it takes copies,
// which the later changes must not affect.
func TestTreeAndItsCopiesBehaveLikeMaps(t *testing.T) {
	const (
		randomChanges  = 1000
		changesPerCopy = 2000 // on average
		maxValue       = 1000
	)
	forEachPairOfKeyOrders(t, func(t *testing.T, seed uint64, setOrder, deleteOrder keyOrder) {
		random := rand.New(rand.NewPCG(seed, 0))
		current := modeledTree{tree: new(tree[int]), model: map[string]int{}}
		var copies []modeledTree
		change := func(op Op, k int) {
			value := 1 + random.IntN(maxValue)
			current.applyToBoth(t, op, numberedKey(k), value)
			if random.IntN(changesPerCopy) == 0 {
				copies = append(copies, modeledTree{tree: current.tree.Copy(), model: maps.Clone(current.model)})
			}
		}

		for _, k := range setOrder(random, keysForThreeLevels) {
			change(Set, k)
		}
		for range randomChanges {
			k := random.IntN(keysForThreeLevels)
			if random.IntN(2) == 0 {
				change(Set, k)
			} else {
				change(Del, k)
			}
		}
		for _, k := range deleteOrder(random, keysForThreeLevels) {
			change(Del, k)
		}

		for _, m := range append(copies, current) {
			require.Equal(t, len(m.model), m.tree.Len())
			requireBalanced(t, m.tree.root)
			m.requireSameItemsFrom(t, "")
			m.requireSameItemsFrom(t, numberedKey(random.IntN(keysForThreeLevels)))
		}
	})
}

// modeledTree is a tree together with the map that it must equal.
type modeledTree struct {
	tree  *tree[int]
	model map[string]int
}

// applyToBoth sets or deletes a key in the tree and in the model, which must agree on the key's old
// value. A deletion ignores the argument value.
func (m modeledTree) applyToBoth(t *testing.T, op Op, key string, value int) {
	wantOld, wantExisted := m.model[key]
	var old int
	var existed bool
	if op == Set {
		old, existed = m.tree.Set(key, value)
		m.model[key] = value
	} else {
		old, existed = m.tree.Delete(key)
		delete(m.model, key)
	}
	if old != wantOld || existed != wantExisted {
		t.Fatalf("%v %q returned (%d, %t), want (%d, %t)", op, key, old, existed, wantOld, wantExisted)
	}
}

// requireSameItemsFrom checks that Ascend and Get agree with the model on all keys >= from.
func (m modeledTree) requireSameItemsFrom(t *testing.T, from string) {
	t.Helper()
	sortedKeys := slices.Sorted(maps.Keys(m.model))
	first, _ := slices.BinarySearch(sortedKeys, from)
	wantKeys := sortedKeys[first:]

	var keys []string
	m.tree.Ascend(from, func(key string, visited int) bool {
		keys = append(keys, key)
		got, _ := m.tree.Get(key)
		if want := m.model[key]; visited != want || got != want {
			t.Fatalf("key %q: Ascend visited %d and Get returned %d, want %d", key, visited, got, want)
		}
		return true
	})

	require.True(t, slices.Equal(wantKeys, keys), "Ascend(%q) must visit the model's keys in order", from)
}

// requireBalanced checks that no node in n's subtree has too many items, that no node below n has too
// few, and that all leaves are at the same depth. It returns the height of the subtree.
func requireBalanced(t *testing.T, n *treeNode[int]) (height int) {
	require.LessOrEqual(t, len(n.items), maxItems, "a node has too many items")
	if n.isLeaf() {
		return 1
	}
	require.Len(t, n.children, len(n.items)+1)

	var heights []int
	for _, child := range n.children {
		require.GreaterOrEqual(t, len(child.items), minItems, "a node has too few items")
		heights = append(heights, requireBalanced(t, child))
	}
	require.Equal(t, slices.Min(heights), slices.Max(heights), "the children of a node differ in height")
	return heights[0] + 1
}

// numberedKey returns keys that sort like their numbers.
func numberedKey(k int) string { return fmt.Sprintf("a/numbered/key/%06d", k) }

// A keyOrder returns the numbers 0 to n-1 in the order in which a test writes their keys.
type keyOrder func(random *rand.Rand, n int) []int

func shuffled(random *rand.Rand, n int) []int { return random.Perm(n) }

func ascending(random *rand.Rand, n int) []int {
	numbers := shuffled(random, n)
	slices.Sort(numbers)
	return numbers
}

func descending(random *rand.Rand, n int) []int {
	numbers := ascending(random, n)
	slices.Reverse(numbers)
	return numbers
}

// forEachPairOfKeyOrders runs a subtest for each pair of orders, and gives each subtest its own fixed
// seed. The order of the writes decides which nodes of a tree split and merge.
func forEachPairOfKeyOrders(t *testing.T, test func(t *testing.T, seed uint64, first, second keyOrder)) {
	orders := []struct {
		name  string
		order keyOrder
	}{
		{"ascending", ascending},
		{"descending", descending},
		{"shuffled", shuffled},
	}
	var seed uint64
	for _, second := range orders {
		for _, first := range orders {
			t.Run(first.name+" then "+second.name, func(t *testing.T) {
				test(t, seed, first.order, second.order)
			})
			seed++
		}
	}
}
