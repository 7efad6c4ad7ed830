package kvstore

// This file orders the TTL timers by deadline, for expiry.go.

// ttlTimer is the leader's TTL timer for one key.
type ttlTimer struct {
	deadline  int64 // the tick at which the timer expires, or deletionInFlight
	key       string
	heapIndex int // the timer's position in the ttlTimerHeap
}

// ttlTimerHeap implements heap.Interface. The timer with the earliest deadline comes first.
type ttlTimerHeap []*ttlTimer

func (h ttlTimerHeap) Len() int { return len(h) }

func (h ttlTimerHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	if a.deadline != b.deadline {
		return a.deadline < b.deadline
	}
	return a.key < b.key
}

func (h ttlTimerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *ttlTimerHeap) Push(x any) {
	added := x.(*ttlTimer)
	added.heapIndex = len(*h)
	*h = append(*h, added)
}

func (h *ttlTimerHeap) Pop() any {
	last := len(*h) - 1
	removed := (*h)[last]
	(*h)[last] = nil // lets the garbage collector free the timer and its key
	*h = (*h)[:last]
	return removed
}
