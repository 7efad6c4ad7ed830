package sim

// This file holds the queue of scheduled events. The queue decides the order of everything that
// happens in a run, so that order must depend on nothing but the calls to push.

// event is a function that runs at a given virtual time.
type event struct {
	at  int64  // virtual time, in µs
	seq uint64 // the order in which the events were scheduled
	run func()

	// node is the server on which the event runs, or nil. The event waits while that server is paused.
	node *node
	// generation ties the event to one start of the server. The event is dropped if node.generation
	// differs when the event is due, unless this field is anyGeneration.
	generation uint64
}

// anyGeneration marks an event that survives the crashes and restarts of its server.
const anyGeneration = 0

// queue is a binary heap of events, ordered by time. Events with the same time run in the order
// in which they were scheduled.
type queue struct {
	events []event // No event runs before its parent. The children of i are 2i+1 and 2i+2.
	seq    uint64  // the seq of the latest event that was pushed
}

// push schedules e behind all events that have the same time.
func (q *queue) push(e event) {
	q.seq++
	e.seq = q.seq
	q.events = append(q.events, e)
	q.siftUp(len(q.events) - 1)
}

// pop removes and returns the next event. The queue must not be empty.
func (q *queue) pop() event {
	next := q.events[0]
	last := len(q.events) - 1
	q.events[0] = q.events[last]
	q.events[last] = event{} // The garbage collector may then free the event's closure.
	q.events = q.events[:last]
	q.siftDown(0)
	return next
}

// hasEventDueBy reports whether an event is scheduled for time t or earlier.
func (q *queue) hasEventDueBy(t int64) bool { return len(q.events) > 0 && q.events[0].at <= t }

// siftUp moves the event at index i toward the root, until its parent runs before it.
func (q *queue) siftUp(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if !q.runsBefore(i, parent) {
			return
		}
		q.swap(i, parent)
		i = parent
	}
}

// siftDown moves the event at index i toward the leaves, until it runs before its children.
func (q *queue) siftDown(i int) {
	for {
		left, right := 2*i+1, 2*i+2
		earliest := i
		if left < len(q.events) && q.runsBefore(left, earliest) {
			earliest = left
		}
		if right < len(q.events) && q.runsBefore(right, earliest) {
			earliest = right
		}
		if earliest == i {
			return
		}
		q.swap(i, earliest)
		i = earliest
	}
}

func (q *queue) runsBefore(i, j int) bool {
	a, b := &q.events[i], &q.events[j]
	if a.at != b.at {
		return a.at < b.at
	}
	return a.seq < b.seq
}

func (q *queue) swap(i, j int) { q.events[i], q.events[j] = q.events[j], q.events[i] }
