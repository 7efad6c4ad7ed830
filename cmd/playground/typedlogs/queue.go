package typedlogs

// This file holds the priority queue of the best-first search in search.go.

// historyQueue holds the histories that the search has yet to extend. Costs are small integers, so the queue needs no
// heap: element k is a stack of the histories with cost k. The zero value is an empty queue.
type historyQueue [][]*history

func (q *historyQueue) push(h *history, cost int) {
	for len(*q) <= cost {
		*q = append(*q, nil)
	}
	(*q)[cost] = append((*q)[cost], h)
}

// pop removes and returns the history with the lowest cost, or nil if the queue is empty. Among equal costs, it picks
// the history that was pushed last.
func (q *historyQueue) pop() *history {
	for cost, stack := range *q {
		if len(stack) > 0 {
			top := len(stack) - 1
			(*q)[cost] = stack[:top]
			return stack[top]
		}
	}
	return nil
}
