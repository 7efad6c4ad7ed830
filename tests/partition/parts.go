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

// A seed consists of named parts: faults, the steps of storms, workloads and features of the world. The flag -only
// selects some of them.

// partLine matches the line that a child prints for each part that it reaches.
var partLine = regexp.MustCompile(`(?m)^part (\S+)$`)

// includes reports whether this run has a part. A child prints each included part at once, because a
// panic leaves no result.
func (o options) includes(part string) bool {
	if o.only != "" && !slices.Contains(strings.Split(o.only, ","), part) {
		return false
	}
	if isChild() {
		fmt.Println("part", part)
	}
	return true
}

// isPart reports whether any seed can have a part of this name.
func isPart(name string) bool {
	found := regexp.MustCompile(fmt.Sprintf(`^(none|fault:[0-%d]|step:[\d.]+)$`, nemesis.FaultsPerSeed)).MatchString(name)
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
	w.Interrupts = w.Interrupts && keep("world:interrupts")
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
	parts  []string
	timing uint64
}

func (v variant) flags() []string {
	return []string{"-only=" + cmp.Or(strings.Join(v.parts, ","), "none"), fmt.Sprint("-timing=", v.timing)}
}

// trial is the result of a child process, with the parts that it has reached and its timing.
type trial struct {
	history.Result
	variant
}
