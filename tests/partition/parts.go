package partition

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/nemesis"
)

// This file names the parts of a seed, which are the pieces that a run can leave out. The flag -only lists the parts to
// keep, as in -only=fault:2,load:locks. Shrinking searches for the shortest such list that still fails.

// The name of a part begins with its kind.
const (
	faultPrefix = "fault:" // fault:2 is the seed's second fault.
	stepPrefix  = "step:"  // step:2.1 is the first step of that fault, if it is a storm of overlapping faults.
	loadPrefix  = "load:"  // load:locks is a workload.
	worldPrefix = "world:" // world:tls is a feature of the seed's world, which is its configuration.

	// A site is a line at which a goroutine can be interrupted, and it has two names. Shrinking uses the line, as in
	// line:kvstore/queue.go:101, which means the same in every run of one build. A user gets the site's number, as in
	// site:37, which means the same in one run even after an added print statement has moved the line.
	linePrefix = "line:"
	sitePrefix = "site:"
)

const (
	// bootstrapStormPart is the storm of faults that some worlds have while the cluster forms.
	bootstrapStormPart = "fault:0"
	// interruptsPart turns interrupts on. Unless -only also names a site, the seed picks the sites.
	interruptsPart = "world:interrupts"
	// noParts is the value of -only that keeps nothing. An empty value would keep everything.
	noParts = "none"
)

func sitePart(number int) string { return fmt.Sprint(sitePrefix, number) }

// includes reports whether this run has a part. If it does, a child tells its parent, which so learns the parts that
// shrinking can leave out.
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

// numberedPart matches the names of the parts that do not belong to the world.
var numberedPart = regexp.MustCompile(
	fmt.Sprintf(`^(fault:[0-%d]|step:[\d.]+|site:\d+|line:\S+\.go:\d+)$`, nemesis.FaultsPerSeed))

// isPart reports whether -only accepts a name.
func isPart(name string) bool {
	return name == noParts || numberedPart.MatchString(name) || slices.Contains(worldParts(), name)
}

// worldParts returns the names of all optional workloads and features. It collects them from reduceWorld, which asks
// about each part of a world that has everything.
func worldParts() (parts []string) {
	everything := cluster.World{
		Nodes:              5,
		TLS:                true,
		BehindBalancer:     true,
		Impatient:          true,
		SmallSocketBuffers: true,
		SmallStructures:    true,
		Interrupts:         true,
		Quota:              1,
		ElectionTimeouts:   []time.Duration{time.Second},
	}
	reduceWorld(everything, func(part string) bool {
		parts = append(parts, part)
		return true
	})
	return parts
}

// reduceWorld returns the world with only the parts that keep accepts. It asks only about parts that the world has.
func reduceWorld(w cluster.World, keep func(part string) bool) cluster.World {
	for _, name := range cluster.OptionalWorkloads {
		if w.Runs(name) && !keep(loadPrefix+name) {
			w.DisabledWorkloads = append(w.DisabledWorkloads, name)
		}
	}
	w.StormAtStart = w.StormAtStart && keep(bootstrapStormPart)
	w.TLS = w.TLS && keep("world:tls")
	w.BehindBalancer = w.BehindBalancer && keep("world:balancer")
	w.Impatient = w.Impatient && keep("world:impatient")
	w.SmallSocketBuffers = w.SmallSocketBuffers && keep("world:buffers")
	w.SmallStructures = w.SmallStructures && keep("world:sizes")
	w.Interrupts = w.Interrupts && keep(interruptsPart)
	if w.Quota != 0 && !keep("world:quota") {
		w.Quota = 0
	}
	if w.ElectionTimeouts != nil && !keep("world:timeouts") {
		w.ElectionTimeouts = nil
	}
	const reducedNodes = 3
	if w.Nodes > reducedNodes && !keep("world:nodes") {
		w.Nodes = reducedNodes
	}
	return w
}
