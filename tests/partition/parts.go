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
	stepPrefix  = "step:"  // step:2.1 is that fault's first step: a step of a storm, or a chain of strikes.
	loadPrefix  = "load:"  // load:locks is a workload.
	worldPrefix = "world:" // world:tls is a feature of the seed's world, which is its configuration.

	// A site is a line of dbdb at which a goroutine can be interrupted (see interrupts.go). It has two names.
	//
	// line:kvstore/queue.go:101 names a site by its place. Shrinking uses this name, because it is the same in all runs
	// of one build.
	linePrefix = "line:"
	// site:37 is the 37th site that the run reaches. A user gets this name, because it stays valid for that run after
	// an added print statement has moved the line.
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

// keepAndAnnounce reports whether -only keeps a part. A run calls it when it reaches that part. A child process also
// announces each kept part to its parent, so that shrinking knows what it can try to leave out.
func (o options) keepAndAnnounce(part string) bool {
	isKept := o.only == "" || slices.Contains(strings.Split(o.only, ","), part)
	if !isKept {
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

// numberedPart matches the name of a fault, of a step, or of a site.
var numberedPart = regexp.MustCompile(
	fmt.Sprintf(`^(fault:[0-%d]|step:[\d.]+|site:\d+|line:\S+\.go:\d+)$`, nemesis.FaultsPerSeed))

// isPart reports whether -only accepts a name.
func isPart(name string) bool {
	return name == noParts || numberedPart.MatchString(name) || slices.Contains(worldParts(), name)
}

// worldParts returns the names of all optional workloads and features. It collects them from reduceWorld, which asks
// about each part of a world that has everything. The storm at the start is left out, because it counts as a fault.
func worldParts() (parts []string) {
	everything := cluster.World{
		Nodes:              reducedNodes + 1,
		TLS:                true,
		BehindBalancer:     true,
		Impatient:          true,
		SmallSocketBuffers: true,
		SmallStructures:    true,
		Interrupts:         true,
		Quota:              1, // Any quota will do, and so will any timeouts.
		ElectionTimeouts:   []time.Duration{time.Second},
	}
	reduceWorld(everything, func(part string) bool {
		parts = append(parts, part)
		return true
	})
	return parts
}

// reducedNodes is the size to which a larger cluster is cut if the part world:nodes is left out.
const reducedNodes = 3

// reduceWorld returns the world with only the parts that keep accepts. It must ask only about parts that the world
// has, because keep may announce the part to shrinking. So each call of keep comes last in its condition.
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
	if w.Nodes > reducedNodes && !keep("world:nodes") {
		w.Nodes = reducedNodes
	}
	return w
}
