package kvstore

import (
	"slices"
	"strings"
	"unsafe"
)

// This file implements the B-tree that holds the keys. It has nothing to do with Raft.

// tree is an ordered map: a copy-on-write B-tree that can be copied in constant time. Its zero
// value is an empty tree.
//
// A replaced or deleted item must not stay reachable, because a single stale array element could
// keep a 1 MiB value in memory. So no two nodes share an array, and items leave a node only through
// slices.Delete, which clears the vacated elements.
//
// Existing libraries do not fit: tidwall/btree keeps removed items reachable, and google/btree is
// slower by half.
type tree[V any] struct {
	root  *treeNode[V]
	count int
	owner *owner
}

// owner identifies the nodes that a tree may modify in place: the nodes that have the same owner as
// the tree. Any other node may be shared with a copy of the tree, so the tree clones that node
// before modifying it. tree.Copy gives both trees new owners, which marks all existing nodes as
// shared. A tree that has never been copied has a nil owner.
type owner struct {
	generation int64 // how many times the tree had been copied when it got this owner
	// heldBelow is the tree's generation at the latest call of Store.Hold. A slow reader may still
	// refer to a node whose owner has a lower generation. replacedBytes is the total size of such nodes
	// that the tree has replaced with clones. Store.Hold uses it to limit the memory of slow readers.
	heldBelow     int64
	replacedBytes int64
}

// value returns *o, or the zero value if o is nil.
func (o *owner) value() owner {
	if o == nil {
		return owner{}
	}
	return *o
}

// treeNode holds between minItems and maxItems items, sorted by key. Only the root may hold fewer.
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

// Copy returns a tree with the same items. Changes to either tree do not affect the other.
func (t *tree[V]) Copy() *tree[V] {
	next := t.owner.value()
	next.generation++
	t.owner = &next
	return &tree[V]{root: t.root, count: t.count, owner: new(owner)}
}

// holdCopies records that a slow reader may hold any of the copies made so far.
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

// Ascend calls visit in key order for each key >= from, until visit returns false.
func (t *tree[V]) Ascend(from string, visit func(key string, value V) bool) {
	if t.root != nil {
		t.root.ascend(from, visit)
	}
}

// Drain visits all keys in order, until visit returns false, and leaves the tree empty. It drops its
// reference to each visited node, so the garbage collector can free the node unless another copy of
// the tree shares it.
func (t *tree[V]) Drain(visit func(key string, value V) bool) {
	root := t.root
	*t = tree[V]{}
	if root != nil {
		root.drain(visit)
	}
}

// Set gives a key a value. It also replaces the stored key, because the old key may share an
// allocation with the old value.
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
		order := strings.Compare(key, n.items[middle].key)
		switch {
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
	// The loop drops its reference to each child, so that the garbage collector can free the child
	// once it has been visited. Other trees may share n, so the loop works on a clone of
	// n.children. The loop must not use n, because n keeps all its children reachable.
	items := n.items
	children := slices.Clone(n.children)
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

// ownedBy returns n if o owns it, and otherwise a copy of n that o owns. The methods below modify
// their receiver, so they may be called only on a node that the tree owns.
func (n *treeNode[V]) ownedBy(o *owner) *treeNode[V] {
	if n.owner == o {
		return n
	}
	if n.owner.value().generation < o.heldBelow {
		o.replacedBytes += int64(cap(n.items)) * int64(unsafe.Sizeof(item[V]{}))
	}
	return &treeNode[V]{owner: o, items: withRoom(n.items, 0), children: slices.Clone(n.children)}
}

// ownChild returns child k, after replacing it with a copy if it may be shared.
func (n *treeNode[V]) ownChild(k int) *treeNode[V] {
	if n.children[k].owner != n.owner {
		n.children[k] = n.children[k].ownedBy(n.owner)
	}
	return n.children[k]
}

// withRoom copies items to a new array with room for n more items, plus a little spare capacity. Unlike
// append, it does not double the capacity: a transaction may add one key to each of many nodes, and
// doubling all their arrays would be slow. The capacity is at most maxItems+1, because the memory
// estimate KeyOverhead assumes that limit.
func withRoom[V any](items []item[V], n int) []item[V] {
	const spare = 7
	capacity := min(len(items)+n+spare, maxItems+1)
	return append(make([]item[V], 0, capacity), items...)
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

// set stores an item in n's subtree. It may leave n with one item too many, and the caller must then
// split n.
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

// split divides child k in two, and moves the child's middle item up to n. The left half gets no
// spare capacity. That saves memory when keys arrive in ascending order, as during Restore, because
// the left half then never grows.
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

// delete removes a key from n's subtree. It may leave n with one item too few, and the caller must
// then refill n.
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

// refill repairs child k if it has too few items. The child borrows an item from a sibling, or
// merges with the sibling if the sibling has no item to spare.
func (n *treeNode[V]) refill(k int) {
	if len(n.children[k].items) >= minItems {
		return
	}
	k = min(k, len(n.items)-1) // The last child has no right sibling, so it uses its left sibling.
	left, right := n.ownChild(k), n.ownChild(k+1)
	switch {
	case len(left.items) > minItems:
		// The right child borrows from the left child.
		right.insert(0, n.items[k])
		n.items[k] = left.remove(len(left.items) - 1)
		if last := len(left.children) - 1; last >= 0 {
			right.children = slices.Insert(right.children, 0, left.children[last])
			left.children = slices.Delete(left.children, last, last+1)
		}
	case len(right.items) > minItems:
		// The left child borrows from the right child.
		left.insert(len(left.items), n.items[k])
		n.items[k] = right.remove(0)
		if !right.isLeaf() {
			left.children = append(left.children, right.children[0])
			right.children = slices.Delete(right.children, 0, 1)
		}
	default:
		// The left child absorbs the separating item and the right child.
		left.insert(len(left.items), n.remove(k))
		left.insert(len(left.items), right.items...)
		left.children = append(left.children, right.children...)
		n.children = slices.Delete(n.children, k+1, k+2)
	}
}
