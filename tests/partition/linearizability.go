package partition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

type registerKind int

const (
	read     registerKind = iota
	write                 // of "" is a delete
	swap                  // a compare-and-swap that did not get a 412
	conflict              // one that did; its value is the one that it found
)

// registerOp is an operation on one key. Each value is written once, so a read shows which write it saw.
type registerOp struct {
	op
	client          int
	kind            registerKind
	key             string
	expected, value string // "" means that the key does not exist
	index           uint64 // of the value, if the response has it
}

func (o registerOp) describe() op {
	switch {
	case o.kind == read:
		return o.as("get %s → %q", o.key, o.value)
	case o.kind == swap:
		return o.as("cas %s from %q to %q", o.key, o.expected, o.value)
	case o.kind == conflict:
		return o.as("cas %s from %q → found %q", o.key, o.expected, o.value)
	case o.value == "":
		return o.as("delete %s", o.key)
	}
	return o.as("set %s to %q", o.key, o.value)
}

func (o registerOp) writes() bool { return o.kind == write || o.kind == swap }

// observes reports whether the operation proves that the key had this value.
func (o registerOp) observes(value string) bool {
	return o.kind == swap && o.expected == value || !o.writes() && o.value == value
}

var registerModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		switch o := input.(registerOp); o.kind {
		case write:
			return true, o.value
		case swap:
			return state == o.expected, o.value
		default:
			return state == o.value && (o.kind == read || o.value != o.expected), state
		}
	},
	DescribeOperation: func(input, _ any) string {
		o := input.(registerOp)
		return o.describe().Text + " at " + o.Client[strings.LastIndexByte(o.Client, ' ')+1:]
	},
	DescribeState: func(state any) string { return fmt.Sprintf("%q", state) },
}

const (
	// never is the return of an operation that may take effect at any time.
	never = 1000 * time.Hour
	// checkTimeout bounds the check of one key. A check that runs out of it has not passed.
	checkTimeout = 5 * time.Minute
)

// checkRegister returns nil if the history of one key is linearizable.
func checkRegister(history []registerOp) *violation {
	ops := informative(history)
	switch linearize(ops) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return &violation{Guarantee: linearizability, Summary: fmt.Sprintf("the history of %s could not be checked in %v", history[0].key, checkTimeout)}
	}
	ops = shrink(ops)
	v := &violation{Guarantee: linearizability, Summary: "no order of these operations explains their results"}
	var diagram strings.Builder
	_, info := porcupine.CheckOperationsVerbose(registerModel, forPorcupine(ops), checkTimeout)
	if porcupine.Visualize(registerModel, info, &diagram) == nil {
		v.Diagram = diagram.String()
	}
	for _, o := range history {
		if o.Outcome == failed && o.writes() && o.value != "" && isObserved(ops, o.value) {
			v.Summary, ops = "a write that was reported as failed took effect", append(ops, o)
		}
	}
	slices.SortFunc(ops, func(a, b registerOp) int { return cmp.Compare(a.Call, b.Call) })
	for _, o := range ops {
		if v.Ops = append(v.Ops, o.describe()); o.Return != never {
			v.At = max(v.At, o.Return)
		}
	}
	return v
}

// informative drops the operations that constrain nothing, and bounds the rest. An unknown write is expensive,
// because it can come anywhere in the order. If nothing observed it, it may as well not have happened;
// otherwise it took effect before its first observer returned.
func informative(history []registerOp) (ops []registerOp) {
	values := map[uint64]string{0: ""}
	for _, o := range history {
		if o.Outcome == succeeded && o.kind != conflict && o.value != "" {
			values[o.index] = o.value
		}
	}
	firstSeen := map[string]time.Duration{}
	for _, o := range history {
		known := true
		if o.kind == conflict { // a 412 reports only an index
			o.value, known = values[o.index]
		}
		if !known || o.Outcome == failed {
			continue
		}
		if at, seen := firstSeen[o.value]; !o.writes() && (!seen || o.Return < at) {
			firstSeen[o.value] = o.Return
		}
		ops = append(ops, o)
	}
	for k := range ops {
		if o := &ops[k]; o.Outcome == unknown && o.value == "" {
			o.Return = never
		} else if o.Outcome == unknown {
			o.Return = max(firstSeen[o.value], o.Call) // an observer that returned before the call stays unexplained
		}
	}
	return slices.DeleteFunc(ops, func(o registerOp) bool {
		_, seen := firstSeen[o.value]
		return o.Outcome == unknown && !seen
	})
}

// shrink removes operations while the history stays wrong. It keeps every write that a remaining operation
// observes, since dropping that would make up a contradiction.
func shrink(ops []registerOp) []registerOp {
	slices.SortFunc(ops, func(a, b registerOp) int { return cmp.Compare(a.Call, b.Call) })
	for before := 0; before != len(ops); {
		before = len(ops)
		for k := len(ops) - 1; k >= 0; k-- {
			removed, rest := ops[k], slices.Concat(ops[:k], ops[k+1:])
			// An unknown write and its proof go together: either alone would not visibly contradict anything.
			if w := slices.IndexFunc(rest, removed.proves); w >= 0 {
				removed = rest[w]
				rest = slices.Delete(rest, w, w+1)
			}
			if !(removed.writes() && mayExplain(removed, rest)) && linearize(rest) == porcupine.Illegal {
				ops, k = rest, min(k, len(rest))
			}
		}
	}
	return ops
}

// mayExplain reports whether one of the operations could have observed this write.
func mayExplain(w registerOp, ops []registerOp) bool {
	return slices.ContainsFunc(ops, func(o registerOp) bool { return o.observes(w.value) && (w.value != "" || w.Call <= o.Return) })
}

// proves reports whether o is the observer by whose return the unknown write w must have taken effect.
func (o registerOp) proves(w registerOp) bool {
	return !o.writes() && w.Outcome == unknown && w.value == o.value && w.Return == o.Return
}

func isObserved(ops []registerOp, value string) bool {
	return slices.ContainsFunc(ops, func(o registerOp) bool { return o.observes(value) })
}

func linearize(ops []registerOp) porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(registerModel, forPorcupine(ops), checkTimeout)
}

// forPorcupine numbers the clients without gaps, because its diagram has a row for each number.
func forPorcupine(ops []registerOp) (all []porcupine.Operation) {
	var clients []int
	for _, o := range ops {
		if !slices.Contains(clients, o.client) {
			clients = append(clients, o.client)
		}
		all = append(all, porcupine.Operation{ClientId: slices.Index(clients, o.client), Input: o, Call: int64(o.Call), Return: int64(o.Return)})
	}
	return all
}
