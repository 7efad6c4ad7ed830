package kvstore

import (
	"slices"
	"strings"
	"unsafe"
)

// tree is an ordered map: a B-tree that can be copied in constant time. Its zero value is empty.
//
// It keeps no replaced or deleted item reachable, because one forgotten slot could hold a value of
// 1 MiB. So no two nodes share an array, and items leave a node only through slices.Delete, which
// clears their slots. tidwall/btree lacks this property, and google/btree is slower by half.
type tree[V any] struct {
	root  *treeNode[V]
	count int
	owner *owner
}

// An owner is the identity of a tree since its last Copy. The tree changes only the nodes that have
// its owner. Other nodes may be shared, so it replaces them with copies.
// A tree that was never copied has the owner nil.
type owner struct {
	generation int64 // how often the tree was copied before it got this owner
	// A slow reader may have the nodes of the generations below heldBelow. replacedBytes is the total
	// size of such nodes that the tree has replaced so far. See Store.Hold.
	heldBelow     int64
	replacedBytes int64
}

// value returns the owner's fields, which are zero for nil.
func (o *owner) value() owner {
	if o == nil {
		return owner{}
	}
	return *o
}

// A treeNode has minItems to maxItems items, in the order of their keys. Only the root may have fewer.
type treeNode[V any] struct {
	owner *owner
	items []item[V]
	// children is empty in a leaf. Otherwise children[k] has the keys between items[k-1] and items[k].
	children []*treeNode[V]
}

type item[V any] struct {
	key   string
	value V
}

const (
	minItems = 31
	maxItems = 2*minItems + 1
)

// Len returns the number of keys.
func (t *tree[V]) Len() int { return t.count }

// Copy returns a tree with the same items. Changes of either tree do not affect the other.
func (t *tree[V]) Copy() *tree[V] {
	next := t.owner.value()
	next.generation++
	t.owner = &next
	return &tree[V]{root: t.root, count: t.count, owner: new(owner)}
}

// holdCopies records that a slow reader may have any of the copies made so far.
func (t *tree[V]) holdCopies() {
	if t.owner != nil {
		t.owner.heldBelow = t.owner.generation
	}
}

func (t *tree[V]) replacedBytes() int64 { return t.owner.value().replacedBytes }

// Get returns the value of a key.
func (t *tree[V]) Get(key string) (value V, found bool) {
	for n := t.root; n != nil; {
		k, found := n.search(key)
		if found {
			return n.items[k].value, true
		}
		if n.isLeaf() {
			break
		}
		n = n.children[k]
	}
	return value, false
}

// Ascend visits the keys that are not less than from, in order, until visit returns false.
func (t *tree[V]) Ascend(from string, visit func(key string, value V) bool) {
	if t.root != nil {
		t.root.ascend(from, visit)
	}
}

// Drain visits all keys in order, until visit returns false, and leaves the tree empty. It gives up each
// node on the way, so that the garbage collector can free what no copy of the tree still has.
func (t *tree[V]) Drain(visit func(key string, value V) bool) {
	root := t.root
	*t = tree[V]{}
	if root != nil {
		root.drain(visit)
	}
}

// Set gives a key a value. It replaces the stored key too, which may share memory with the old value.
func (t *tree[V]) Set(key string, value V) (old V, existed bool) {
	if t.root == nil {
		t.root = &treeNode[V]{owner: t.owner}
	}
	t.root = t.root.ownedBy(t.owner)
	old, existed = t.root.set(key, value)
	if !existed {
		t.count++
	}
	if len(t.root.items) > maxItems {
		t.root = &treeNode[V]{owner: t.owner, children: []*treeNode[V]{t.root}}
		t.root.split(0)
	}
	return old, existed
}

// Delete removes a key, if it exists.
func (t *tree[V]) Delete(key string) (old V, existed bool) {
	if t.root == nil {
		return old, false
	}
	t.root = t.root.ownedBy(t.owner)
	old, existed = t.root.delete(key)
	if existed {
		t.count--
	}
	if len(t.root.children) == 1 {
		t.root = t.root.children[0]
	}
	return old, existed
}

func (n *treeNode[V]) isLeaf() bool { return len(n.children) == 0 }

// search returns the position of the first item whose key is not less than key.
func (n *treeNode[V]) search(key string) (k int, found bool) {
	low, high := 0, len(n.items)
	for low < high {
		middle := (low + high) / 2
		switch order := strings.Compare(key, n.items[middle].key); {
		case order > 0:
			low = middle + 1
		case order < 0:
			high = middle
		default:
			return middle, true
		}
	}
	return low, false
}

func (n *treeNode[V]) ascend(from string, visit func(string, V) bool) (more bool) {
	first, _ := n.search(from)
	if !n.isLeaf() && !n.children[first].ascend(from, visit) {
		return false
	}
	for k := first; k < len(n.items); k++ {
		if !visit(n.items[k].key, n.items[k].value) {
			return false
		}
		if !n.isLeaf() && !n.children[k+1].ascend("", visit) {
			return false
		}
	}
	return true
}

func (n *treeNode[V]) drain(visit func(string, V) bool) (more bool) {
	if n.isLeaf() {
		return n.ascend("", visit)
	}
	// Other trees may share n, so its own list of children must not change.
	items, children := n.items, slices.Clone(n.children)
	for k, child := range children {
		children[k] = nil
		if !child.drain(visit) {
			return false
		}
		if k < len(items) && !visit(items[k].key, items[k].value) {
			return false
		}
	}
	return true
}

// ownedBy returns a node that the owner may change: n itself, or a copy. The methods below may be
// called only on such a node.
func (n *treeNode[V]) ownedBy(o *owner) *treeNode[V] {
	if n.owner == o {
		return n
	}
	if n.owner.value().generation < o.heldBelow {
		o.replacedBytes += int64(cap(n.items)) * int64(unsafe.Sizeof(item[V]{}))
	}
	return &treeNode[V]{owner: o, items: withRoom(n.items, 0), children: slices.Clone(n.children)}
}

func (n *treeNode[V]) ownChild(k int) *treeNode[V] {
	if n.children[k].owner != n.owner {
		n.children[k] = n.children[k].ownedBy(n.owner)
	}
	return n.children[k]
}

// withRoom copies items to an array with room for n more, and a few spare slots. Doubling the array
// would slow down a transaction that adds a key to each of many nodes. The array never exceeds the
// size that a node can need, because KeyOverhead depends on that size.
func withRoom[V any](items []item[V], n int) []item[V] {
	const spare = 7
	return append(make([]item[V], 0, min(len(items)+n+spare, maxItems+1)), items...)
}

// insert adds items at position k.
func (n *treeNode[V]) insert(k int, items ...item[V]) {
	if len(n.items)+len(items) > cap(n.items) {
		n.items = withRoom(n.items, len(items))
	}
	n.items = slices.Insert(n.items, k, items...)
}

func (n *treeNode[V]) remove(k int) item[V] {
	removed := n.items[k]
	n.items = slices.Delete(n.items, k, k+1)
	return removed
}

// set may leave n with one item too many. The caller then splits n.
func (n *treeNode[V]) set(key string, value V) (old V, existed bool) {
	k, found := n.search(key)
	if found {
		old = n.items[k].value
		n.items[k] = item[V]{key, value}
		return old, true
	}
	if n.isLeaf() {
		n.insert(k, item[V]{key, value})
		return old, false
	}
	child := n.ownChild(k)
	old, existed = child.set(key, value)
	if len(child.items) > maxItems {
		n.split(k)
	}
	return old, existed
}

// split divides child k in two, and moves its middle item up to n. The left half gets an array
// without spare room, which it never needs if keys arrive in ascending order, as from a snapshot.
func (n *treeNode[V]) split(k int) {
	right := n.children[k]
	left := &treeNode[V]{owner: n.owner, items: slices.Clone(right.items[:minItems])}
	n.insert(k, right.items[minItems])
	right.items = slices.Delete(right.items, 0, minItems+1)
	if !right.isLeaf() {
		left.children = slices.Clone(right.children[:minItems+1])
		right.children = slices.Delete(right.children, 0, minItems+1)
	}
	n.children = slices.Insert(n.children, k, left)
}

// delete may leave n with one item too few. The caller then refills n.
func (n *treeNode[V]) delete(key string) (old V, existed bool) {
	k, found := n.search(key)
	switch {
	case n.isLeaf() && found:
		return n.remove(k).value, true
	case n.isLeaf():
		return old, false
	case found:
		old, existed = n.items[k].value, true
		n.items[k] = n.ownChild(k).removeLast()
	default:
		old, existed = n.ownChild(k).delete(key)
	}
	n.refill(k)
	return old, existed
}

// removeLast removes the item with the greatest key in n's subtree.
func (n *treeNode[V]) removeLast() item[V] {
	if n.isLeaf() {
		return n.remove(len(n.items) - 1)
	}
	k := len(n.children) - 1
	last := n.ownChild(k).removeLast()
	n.refill(k)
	return last
}

// refill gives child k an item of a neighbor if it has too few. If the neighbor has none to spare,
// the two merge.
func (n *treeNode[V]) refill(k int) {
	if len(n.children[k].items) >= minItems {
		return
	}
	k = min(k, len(n.items)-1) // The last child has no right neighbor.
	left, right := n.ownChild(k), n.ownChild(k+1)
	switch {
	case len(left.items) > minItems:
		right.insert(0, n.items[k])
		n.items[k] = left.remove(len(left.items) - 1)
		if last := len(left.children) - 1; last >= 0 {
			right.children = slices.Insert(right.children, 0, left.children[last])
			left.children = slices.Delete(left.children, last, last+1)
		}
	case len(right.items) > minItems:
		left.insert(len(left.items), n.items[k])
		n.items[k] = right.remove(0)
		if !right.isLeaf() {
			left.children = append(left.children, right.children[0])
			right.children = slices.Delete(right.children, 0, 1)
		}
	default:
		left.insert(len(left.items), n.remove(k))
		left.insert(len(left.items), right.items...)
		left.children = append(left.children, right.children...)
		n.children = slices.Delete(n.children, k+1, k+2)
	}
}
