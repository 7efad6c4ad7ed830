package partition

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"dbdb/httpapi/client"
)

// increment is an operation that raised the counter to a value.
type increment struct {
	op
	value int
}

// counter has Go clients increment one key. Beside the cluster's faults, they lose some responses.
func counter(r *run) {
	histories := make([][]increment, 3)
	concurrently(len(histories), func(k int) {
		c := r.newClient(k, &clientLink{lossy: true})
		for ; r.running(); r.think(20 * time.Millisecond) {
			var in increment
			in.op = r.update(fmt.Sprint("incrementer ", k+1), c, func(tx *client.Tx) (err error) {
				in.value, err = add(tx, counterKey, 1)
				return err
			})
			in.op = in.as("increment to %d", in.value)
			histories[k] = append(histories[k], in)
			if in.Outcome == succeeded {
				r.increments.Store(&in)
			}
		}
	})
	history := slices.Concat(histories...)
	if e, err := r.newClient(0, &clientLink{patient: true}).Get(r.ctx, counterKey); err == nil {
		n, _ := strconv.Atoi(e.Value)
		history = append(history, increment{r.event("final reader", "get → %d", n), n + 1}) // as the next increment would
	} else if r.ctx.Err() == nil {
		r.violate(exactlyOnce, "the counter could not be read from the healed cluster: "+err.Error())
	}
	r.checked(exactlyOnce, len(history))
	if problem, ops := checkCounter(history); problem != "" {
		r.violate(exactlyOnce, problem, ops...)
	}
}

// checkCounter requires each acknowledged value to be the next one, unless an increment with an unknown outcome
// tried to write it.
func checkCounter(history []increment) (problem string, ops []op) {
	slices.SortStableFunc(history, func(a, b increment) int { return cmp.Compare(a.value, b.value) })
	previous, next := increment{op: op{Client: "setup", Text: "set to 0", Outcome: succeeded}}, 1
	for _, in := range history {
		switch {
		case in.Outcome == unknown && in.value == next:
			next++
		case in.Outcome != succeeded:
		case in.value <= previous.value:
			return "an acknowledged increment was lost", []op{previous.op, in.op}
		case in.value > next:
			return "an increment was applied twice, or although it was reported as failed", []op{previous.op, in.op}
		default:
			previous, next = in, in.value+1
		}
	}
	return "", nil
}
