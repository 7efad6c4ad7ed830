package kvstore

// countdown is the TTL timer of one key.
type countdown struct {
	end   int64 // a tick
	key   string
	place int // its position in the countdownHeap
}

// countdownHeap implements heap.Interface. The countdown that ends next comes first.
type countdownHeap []*countdown

// has reports whether a countdown, which may be nil, is in the heap.
func (h countdownHeap) has(c *countdown) bool {
	return c != nil && c.place < len(h) && h[c.place] == c
}

func (h countdownHeap) Len() int { return len(h) }

func (h countdownHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	return a.end < b.end || a.end == b.end && a.key < b.key
}

func (h countdownHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place, h[j].place = i, j
}

func (h *countdownHeap) Push(x any) {
	added := x.(*countdown)
	added.place = len(*h)
	*h = append(*h, added)
}

func (h *countdownHeap) Pop() any {
	last := len(*h) - 1
	removed := (*h)[last]
	(*h)[last] = nil // The slot would keep the key in memory.
	*h = (*h)[:last]
	return removed
}
