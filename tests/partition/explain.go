package partition

import (
	"context"
	"fmt"
	"time"

	"dbdb/tests/partition/history"
)

// This file makes a campaign's failing seed easy to read. The campaign first shrinks the seed, which leaves out the
// faults, workloads and settings that the failure does not need. It then replays the smaller run with -debug, so that
// the report can draw the nodes' last steps.

// shrinkTime limits the real time that the user waits for a smaller run.
const shrinkTime = time.Minute

// shouldExplain reports whether t has a failure that is worth the time of shrinking and replaying it.
func (c *campaign) shouldExplain(t trial) bool {
	found := t.Finding()
	// With -until, the user asks only whether a guarantee fails, and with -repeat, only whether the seeds repeat.
	onlyVerdictMatters := c.opts.until != "" || c.opts.repeat > 1
	if found == nil || onlyVerdictMatters {
		return false
	}
	if t.hasHung() { // Each repetition would take minutes.
		return false
	}
	// The summary shows only the gravest finding, which may come from the earlier checks of package raft.
	return c.coreFinding == nil || !c.coreFinding.Kind.IsGraverThan(found.Kind)
}

// explain returns the run to show for a failing seed, with the nodes' steps and the command that repeats it. If the seed
// can be shrunk, that is the smaller run.
func (c *campaign) explain(t trial) trial {
	var rerunFlags []string
	var race *history.Race
	// Shrinking needs the seeded runtime, with which runs repeat exactly. And it is pointless with -only, with which
	// the user has already chosen what the run keeps.
	if hasSeededRuntime() && c.opts.only == "" {
		ctx, cancel := context.WithTimeout(context.Background(), shrinkTime)
		defer cancel()
		t, race = c.shrink(ctx, t)
		rerunFlags = t.rerunFlags()
	}
	replay := c.runInChild(context.Background(), t.Seed, append(rerunFlags, "-debug")...)
	if t.failsLike(replay) { // Without the seeded runtime, the replay may pass.
		t = replay
	}
	t.Rerun = c.opts.rerunCommand(history.VirtualBackend, t.Seed, rerunFlags...)
	t.Race = race
	return t
}

// shrink returns the smallest failing run that it finds before ctx ends, and the race that the failure needs, if any.
//
// While a milder failure is being shrunk, a smaller run may give a wrong result, which is the gravest kind of finding.
// shrink then returns that run instead, and corrects the campaign's totals.
func (c *campaign) shrink(ctx context.Context, t trial) (trial, *history.Race) {
	gravest := t.Violations[0]
	fmt.Fprintf(c.progress, "Seed %d violates %s. Shrinking it for up to %.0f s.\n",
		t.Seed, gravest.Guarantee, shrinkTime.Seconds())
	runVariant := func(v variant) trial { return c.runInChild(ctx, t.Seed, v.flags()...) }
	s := shrinker{best: t, run: runVariant}
	s.shrink(ctx)
	fmt.Fprintf(c.progress, "Its faults, workloads and settings have shrunk from %d to %d.\n",
		len(t.parts), len(s.best.parts))
	if ctx.Err() != nil {
		fmt.Fprintln(c.progress, "Shrinking has stopped at its time limit, so a smaller run may fail too.")
	}

	if s.wrongResult != nil {
		fmt.Fprintln(c.progress, "One of the smaller runs gave a wrong result, which is shown instead.")
		c.totals.replaceVerdict(*s.wrongResult)
		return *s.wrongResult, nil
	}
	return s.best, s.race()
}
