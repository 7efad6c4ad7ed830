package partition

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/nemesis"
)

// A seed consists of named parts: faults, the steps of storms, workloads, features of the world, and the sites that it
// interrupts. The flag -only selects some of them. If it selects world:interrupts but no site, the seed picks the sites.
//
// A site has two names. Its line means the same in every run of one build, which shrinking needs. Its number means the
// same in every build of one run, which a user needs who adds a print statement and repeats the run.

const (
	interruptsPart = "world:interrupts"
	linePrefix     = "line:"
	sitePrefix     = "site:"
)

func sitePart(number int) string { return fmt.Sprint(sitePrefix, number) }

// includes reports whether this run has a part.
func (o options) includes(part string) bool {
	if o.only != "" && !slices.Contains(strings.Split(o.only, ","), part) {
		return false
	}
	partMessage.send(part)
	return true
}

// onlySites returns the parts of -only that select sites for interrupts.
func (o options) onlySites() (parts []string) {
	for part := range strings.SplitSeq(o.only, ",") {
		if strings.HasPrefix(part, linePrefix) || strings.HasPrefix(part, sitePrefix) {
			parts = append(parts, part)
		}
	}
	return parts
}

// isPart reports whether any seed can have a part of this name.
func isPart(name string) bool {
	found := regexp.MustCompile(fmt.Sprintf(`^(none|fault:[0-%d]|step:[\d.]+|site:\d+|line:\S+\.go:\d+)$`, nemesis.FaultsPerSeed)).MatchString(name)
	fullWorld := cluster.World{Nodes: 5, TLS: true, Balanced: true, Impatient: true, SmallWindow: true, Interrupts: true, Quota: 1}
	fullWorld.SmallStructures = true
	fullWorld.ElectionTimeouts = []time.Duration{time.Second}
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
	w.SmallStructures = w.SmallStructures && keep("world:sizes")
	w.Interrupts = w.Interrupts && keep(interruptsPart)
	if w.Quota != 0 && !keep("world:quota") {
		w.Quota = 0
	}
	if w.ElectionTimeouts != nil && !keep("world:timeouts") {
		w.ElectionTimeouts = nil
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

// rerunFlags repeat the run, even after an edit has moved its lines.
func (r trial) rerunFlags() []string {
	v := r.variant
	if v.line != "" && r.lastInterrupt.Number > 0 {
		v.line = ""
		v.parts = append(slices.Clone(v.parts), sitePart(r.lastInterrupt.SiteNumber))
	}
	return v.flags()
}

// hasDrawnFault reports whether the run has had a fault other than the storm during its bootstrap.
func (r trial) hasDrawnFault() bool {
	return slices.ContainsFunc(r.parts, func(part string) bool { return strings.HasPrefix(part, "fault:") && part != "fault:0" })
}
