package partition

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A seed consists of named parts: faults, the steps of storms, workloads and features of the world. Shrinking
// leaves out as many parts as it can. Each omission changes the timing of all the rest, so a smaller run is tried
// with several timings before it counts as passing.

var (
	only   = flag.String("only", "", "run only these parts of a seed, as shrinking prints them")
	timing = flag.Uint64("timing", 0, "schedule a seed's goroutines and clients differently, as shrinking prints it")

	partLine = regexp.MustCompile(`(?m)^part (\S+)$`)
	number   = regexp.MustCompile(`\d+`)
)

const (
	shrinkTime    = 45 * time.Second
	timingsPerTry = 2
)

// includes reports whether this run has a part. A child prints each included part at once, because a
// panic leaves no result.
func includes(part string) bool {
	if *only != "" && !slices.Contains(strings.Split(*only, ","), part) {
		return false
	}
	if isChild() {
		fmt.Println("part", part)
	}
	return true
}

// isPart reports whether any seed can have a part of this name.
func isPart(name string) bool {
	found := regexp.MustCompile(fmt.Sprintf(`^(none|fault:[0-%d]|step:[\d.]+)$`, faultsPerSeed)).MatchString(name)
	fullWorld := world{Nodes: 5, TLS: true, Balanced: true, Impatient: true, SmallWindow: true, Interrupts: true, Quota: 1}
	fullWorld.reduced(func(part string) bool {
		found = found || part == name
		return true
	})
	return found
}

// partStream gives a part its own random numbers, so that it keeps its choices when another part is left out.
func partStream(seed uint64, part string) *rand.Rand {
	return stream(seed, uint64(crc32.ChecksumIEEE([]byte(part))))
}

// reduced returns the world with only the parts that keep accepts.
func (w world) reduced(keep func(part string) bool) world {
	for _, name := range optionalWorkloads {
		if w.runs(name) && !keep("load:"+name) {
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

// shrinker searches for a smaller run that fails in the same way.
type shrinker struct {
	best result
	run  func(variant) result
}

// shrink ends when no part can be left out, or when ctx ends.
func (s *shrinker) shrink(ctx context.Context) {
	for {
		before := len(s.best.parts)
		for _, kind := range []string{"fault:", "load:", "world:", "step:"} {
			isOtherKind := func(part string) bool { return !strings.HasPrefix(part, kind) }
			s.omit(ctx, slices.DeleteFunc(slices.Clone(s.best.parts), isOtherKind))
		}
		if len(s.best.parts) == before {
			return
		}
	}
}

// omit leaves out all of these parts if the failure remains, and otherwise tries each half of them.
func (s *shrinker) omit(ctx context.Context, parts []string) {
	rest := slices.DeleteFunc(slices.Clone(s.best.parts), func(part string) bool { return slices.Contains(parts, part) })
	if len(rest) == len(s.best.parts) || ctx.Err() != nil {
		return
	}
	tries := make([]result, timingsPerTry)
	concurrently(len(tries), func(k int) {
		smaller := variant{rest, s.best.timing + uint64(k)}
		tries[k] = s.run(smaller)
		tries[k].timing = smaller.timing
	})
	if k := slices.IndexFunc(tries, s.best.failsLike); k >= 0 {
		s.best = tries[k]
		return
	}
	if len(parts) > 1 { // Later parts go first, because omitting them leaves the beginning as it was.
		s.omit(ctx, parts[len(parts)/2:])
		s.omit(ctx, parts[:len(parts)/2])
	}
}

// failsLike reports whether both runs have the same kind of violation, so that shrinking stays with one bug.
func (r result) failsLike(other result) bool {
	return len(other.Violations) > 0 && r.Violations[0].kind() == other.Violations[0].kind()
}

// kind classifies a violation by its guarantee. Stability and progress cover unrelated failures, so their kind is the
// summary without numbers.
func (v violation) kind() string {
	if v.Guarantee != stability && v.Guarantee != progress {
		return v.Guarantee
	}
	return fmt.Sprintf("%.60s", number.ReplaceAllString(v.Summary, ""))
}
