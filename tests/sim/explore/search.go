package explore

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"
)

// This file has the model checker's main loop, a breadth-first search over the states of a cluster.

const (
	statesPerPoll    = 1024 // how many states the search visits between looks at its context and the clock
	progressInterval = 10 * time.Second
)

// Explore visits every state of a level, and writes its progress to the given writer. If a state breaks a
// property, Explore returns a script that leads there. No shorter path breaks a property, because the
// search is breadth-first. Explore returns "" if all properties hold, or if ctx is canceled.
func Explore(ctx context.Context, l Level, progress io.Writer) (script string) {
	start := time.Now()
	lastReport := start
	x := newExplorer(l)
	x.enqueue(x.initialState(), initialIndex)
	for k := 0; k < len(x.states); k++ { // The loop appends to x.states.
		transitions := x.next(x.states[k].cluster)
		for _, t := range transitions {
			if t.violation != nil {
				path := x.path(k, t)
				return fmt.Sprintf("# %v\n%s", t.violation, x.script(path))
			}
			x.enqueue(t.cluster, k)
		}
		if k%statesPerPoll != 0 {
			continue
		}
		if ctx.Err() != nil {
			return ""
		}
		if time.Since(lastReport) > progressInterval {
			lastReport = time.Now()
			fmt.Fprintf(progress, "  %s: %d states visited, %d more found\n", l.Name, k, len(x.states)-k)
		}
	}
	const summary = "Every state of %v was visited: none breaks a safety property.\n  %s: complete, %d states, %.0f s\n"
	fmt.Fprintf(progress, summary, l, l.Name, len(x.states), time.Since(start).Seconds())
	return ""
}

// explorer holds the data of one level's search.
type explorer struct {
	level Level

	// states lists the states in the order in which the search found them, so it is also the search's queue.
	states []foundState
	seen   map[uint64]struct{} // the hashes of the found states, which ignore the names of servers (symmetry.go)

	// A state refers to the values in these tables (intern.go).
	servers   table[*server]
	messages  table[*message]
	histories table[*history]

	outcomes    map[input]outcome // the cache of the method outcomeOf
	transitions []transition      // the buffer for the result of the method next
}

// foundState is a state, with a link to the state from which the search first reached it.
type foundState struct {
	cluster
	parent int32 // an index in explorer.states; the initial state is its own parent
}

// initialIndex is the index of the initial state in explorer.states.
const initialIndex = 0

func newExplorer(l Level) *explorer {
	renamings := l.renamings()
	return &explorer{
		level:     l,
		seen:      map[uint64]struct{}{},
		servers:   newTable[*server](renamings),
		messages:  newTable[*message](renamings),
		histories: newTable[*history](renamings),
		outcomes:  map[input]outcome{},
	}
}

// enqueue adds a state to x.states, unless the search has already found it.
func (x *explorer) enqueue(c cluster, parent int) {
	hash := x.hash(&c)
	if _, isSeen := x.seen[hash]; !isSeen {
		x.seen[hash] = struct{}{}
		x.states = append(x.states, foundState{cluster: c, parent: int32(parent)})
	}
}

// path returns the transitions from the initial state to x.states[k], followed by last. To save memory, the
// search stores no transitions, so path computes each of them again from the parent's state.
func (x *explorer) path(k int, last transition) []transition {
	path := []transition{last}
	for k != initialIndex {
		child := x.states[k]
		choices := x.next(x.states[child.parent].cluster)
		taken := slices.IndexFunc(choices, func(t transition) bool { return t.cluster == child.cluster })
		path = append(path, choices[taken])
		k = int(child.parent)
	}
	slices.Reverse(path)
	return path
}
