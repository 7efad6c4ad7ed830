package partition

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/nemesis"
)

// A seed consists of named parts: faults, the steps of storms, workloads, features of the world, and the lines that it
// interrupts. The flag -only selects some of them. If it selects world:interrupts but no line, the seed picks the lines.

const (
	interruptsPart = "world:interrupts"
	linePrefix     = "line:"
)

// includes reports whether this run has a part.
func (o options) includes(part string) bool {
	if o.only != "" && !slices.Contains(strings.Split(o.only, ","), part) {
		return false
	}
	partMessage.send(part)
	return true
}

// onlyLines returns the lines that -only selects for interrupts.
func (o options) onlyLines() (lines []string) {
	for part := range strings.SplitSeq(o.only, ",") {
		if line, isLine := strings.CutPrefix(part, linePrefix); isLine {
			lines = append(lines, line)
		}
	}
	return lines
}

// isPart reports whether any seed can have a part of this name.
func isPart(name string) bool {
	found := regexp.MustCompile(fmt.Sprintf(`^(none|fault:[0-%d]|step:[\d.]+|line:\S+\.go:\d+)$`, nemesis.FaultsPerSeed)).MatchString(name)
	fullWorld := cluster.World{Nodes: 5, TLS: true, Balanced: true, Impatient: true, SmallWindow: true, Interrupts: true, Quota: 1}
	reduceWorld(fullWorld, func(part string) bool {
		found = found || part == name
		return true
	})
	return found
}

// reduceWorld returns the world with only the parts that keep accepts.
func reduceWorld(w cluster.World, keep func(part string) bool) cluster.World {
	for _, name := range cluster.OptionalWorkloads {
		if w.Runs(name) && !keep("load:"+name) {
			w.Idle = append(w.Idle, name)
		}
	}
	w.StormAtStart = w.StormAtStart && keep("fault:0")
	w.TLS = w.TLS && keep("world:tls")
	w.Balanced = w.Balanced && keep("world:balancer")
	w.Impatient = w.Impatient && keep("world:impatient")
	w.SmallWindow = w.SmallWindow && keep("world:buffers")
	w.Interrupts = w.Interrupts && keep(interruptsPart)
	if w.Quota != 0 && !keep("world:quota") {
		w.Quota = 0
	}
	if w.Nodes > 3 && !keep("world:nodes") {
		w.Nodes = 3
	}
	return w
}

// variant is a seed with only some of its parts.
type variant struct {
	parts      []string
	line       string // the only one to interrupt; if it is "", the seed picks the lines
	timing     uint64
	interrupts int // the value of -interrupts
}

func (v variant) flags() []string {
	parts := slices.Clone(v.parts)
	if v.line != "" && slices.Contains(parts, interruptsPart) {
		parts = append(parts, linePrefix+v.line)
	}
	flags := []string{"-only=" + cmp.Or(strings.Join(parts, ","), "none"), fmt.Sprint("-timing=", v.timing)}
	if v.interrupts != 0 {
		flags = append(flags, fmt.Sprint("-interrupts=", v.interrupts))
	}
	return flags
}

// trial is the result of a child process. Its variant has only the parts that the run has reached.
type trial struct {
	history.Result
	variant
	lastInterrupt interrupt // of those that the child has told of
}

// hasDrawnFault reports whether the run has had a fault other than the storm during its bootstrap.
func (r trial) hasDrawnFault() bool {
	return slices.ContainsFunc(r.parts, func(part string) bool { return strings.HasPrefix(part, "fault:") && part != "fault:0" })
}
