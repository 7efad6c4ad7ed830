package partition

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file makes a campaign's failing seed easy to read. The campaign first shrinks the seed, which leaves out the
// faults, workloads and settings that the failure does not need. It then replays the smaller run with -debug, so that
// the report can draw the nodes' last steps.

// shrinkTime limits the real time that the user waits for a smaller run.
const shrinkTime = time.Minute

// shouldExplain reports whether r has a failure that is worth the time of shrinking and replaying it.
func (c *campaign) shouldExplain(r trial) bool {
	found := r.Finding()
	onlyVerdictMatters := c.until != "" || c.repeat > 1
	if found == nil || onlyVerdictMatters {
		return false
	}
	if r.hasHung() { // Each repetition would take minutes.
		return false
	}
	// The summary shows only the gravest finding, which may come from the earlier checks of package raft.
	return c.coreFinding == nil || !c.coreFinding.Kind.IsGraverThan(found.Kind)
}

// explain returns a smaller run of a failing seed, with its steps and the command that repeats it.
func (c *campaign) explain(r trial) trial {
	var rerunFlags []string
	var race *history.Race
	// Shrinking needs runs that repeat exactly. With -only, the user has already chosen the parts.
	if seedRuntime != nil && c.only == "" {
		r, race = c.shrink(r)
		rerunFlags = r.rerunFlags()
	}
	replay := c.runInChild(context.Background(), r.Seed, append(rerunFlags, "-debug")...)
	if r.failsLike(replay) { // Without the seeded runtime, the replay may pass.
		r = replay
	}
	r.Rerun = c.rerunCommand(history.VirtualBackend, r.Seed, rerunFlags...)
	r.Race = race
	return r
}

// shrink returns the smallest failing run that it finds in time, and the race that the failure needs, if any.
func (c *campaign) shrink(r trial) (trial, *history.Race) {
	fmt.Fprintf(c.progress, "Seed %d violates %s. Shrinking it for up to %.0f s.\n",
		r.Seed, r.Violations[0].Guarantee, shrinkTime.Seconds())
	ctx, cancel := context.WithTimeout(context.Background(), shrinkTime)
	defer cancel()
	runVariant := func(v variant) trial { return c.runInChild(ctx, r.Seed, v.flags()...) }
	s := shrinker{best: r, run: runVariant}
	s.shrink(ctx)
	fmt.Fprintf(c.progress, "Its faults, workloads and settings have shrunk from %d to %d.\n",
		len(r.parts), len(s.best.parts))

	if s.wrongResult != nil {
		fmt.Fprintln(c.progress, "One of the smaller runs gave a wrong result, which is shown instead.")
		c.recount(*s.wrongResult)
		return *s.wrongResult, nil
	}
	return s.best, s.race()
}

// recount replaces the finding of a seed that has already failed, so that the seed still counts once.
func (c *campaign) recount(r trial) {
	isOfThisSeed := func(f verdict.Finding) bool { return f.Seed == r.Seed }
	c.tally.Findings = slices.DeleteFunc(c.tally.Findings, isOfThisSeed)
	c.tally.Runs--
	c.count(r)
}
