package main

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/study/learn/lab"
)

// simulatorSeeds is the number of seeds that judge all solutions together. The seeds are the same as in make sim
// SEEDS=200, so that a grade never accepts what that command rejects.
const simulatorSeeds = 200

// gradeTogether runs the passing solutions together, in scripted clusters and in the simulator. After a failure, it
// blames a minimal set of solutions, removes the set from passing, and repeats.
func gradeTogether(j *judge, w *workbook, grades []*grade, passing lab.Solutions) {
	t := together{j, w, grades, passing}
	t.grade(lab.Job{Schedules: thoroughSchedules})
	t.grade(lab.Job{FirstSeed: 1, Seeds: simulatorSeeds})
}

// together judges sets of solutions. All functions outside a set use the reference.
type together struct {
	judge   *judge
	book    *workbook
	grades  []*grade
	passing lab.Solutions
}

// failingSet is a set of solutions that fails a job, with a finding or with a crash of the runner.
type failingSet struct {
	names []string // of the exercises, in the order of the course
	found *lab.Finding
	err   error
}

// grade repeats a job until the remaining solutions pass.
func (t together) grade(job lab.Job) {
	isPassing := func(e *exercise) bool { return t.passing[e.name] != lab.Reference }
	for len(t.passing) > 0 {
		progress("Running your solutions together, under faults …")
		all := t.run(job, namesOf(where(exercises, isPassing)))
		if all == nil {
			return
		}
		progress("They fail. Looking for the functions that are to blame …")
		t.fail(job, all, t.blame(job, all))
	}
}

// run returns nil if the solutions of these exercises pass a job.
func (t together) run(job lab.Job, names []string) *failingSet {
	job.Solutions, job.Chapter = lab.Solutions{}, t.book.reached()
	for _, name := range names {
		job.Solutions[name] = t.passing[name]
	}
	found, err := t.judge.run(job)
	if found == nil && err == nil {
		return nil
	}
	return &failingSet{names, found, err}
}

// blame returns a minimal subset of the solutions that still fails. If the subset has several
// solutions, each passes alone.
func (t together) blame(job lab.Job, b *failingSet) *failingSet {
	replay, ok := b.replay()
	if ok && t.run(replay, b.names) != nil && t.run(replay, nil) == nil {
		b = t.minimize(replay, b) // replaying one run is much faster than the whole job
		if len(b.names) > 2 {
			b = t.minimize(job, b)
		}
	} else {
		b = t.minimize(job, b)
	}
	if len(b.names) < 2 {
		return b
	}
	// A correct function can change the course of a seed, and so expose the rare mistake of another
	// function. With more seeds, that mistake shows without the correct function.
	job.Seeds *= 3
	for _, name := range b.names {
		if alone := t.run(job, []string{name}); alone != nil {
			return alone
		}
	}
	return b
}

// replay returns a job with only the run that has failed. A crash or a hang leaves no such run.
func (b *failingSet) replay() (job lab.Job, ok bool) {
	switch {
	case b.found == nil || b.found.Hangs:
		return job, false
	case b.found.Seed != 0:
		return lab.Job{FirstSeed: b.found.Seed, Seeds: 1}, true
	}
	return lab.Job{Script: b.found.Script}, true
}

// minimize leaves out solutions as long as the job still fails: first all of them, then each half, each quarter, and
// finally each solution.
func (t together) minimize(job lab.Job, b *failingSet) *failingSet {
	for size := len(b.names); size > 0; size /= 2 {
		for from := 0; from < len(b.names); {
			to := min(from+size, len(b.names))
			if fewer := t.run(job, slices.Concat(b.names[:from], b.names[to:])); fewer != nil {
				b = fewer
			} else {
				from = to
			}
		}
	}
	return b
}

// fail marks the blamed solutions as failed. If none is blamed, the mistake is elsewhere, and no
// solution can be judged.
func (t together) fail(job lab.Job, all, blamed *failingSet) {
	names, note := blamed.names, ""
	switch last := len(names) - 1; {
	case len(names) == 0:
		names = all.names
		note = labelled("note", []string{"This fails with the reference for every exercise too. Did you change other code?"})
	case len(names) > 1 && t.run(job, names) == nil:
		note = labelled("note", []string{"This failure does not repeat, so the judge cannot tell which function is to blame. Does one range over a map, or use a clock or random numbers?"})
	case len(names) > 1:
		note = labelled("clash", []string{fmt.Sprintf("%s and %s each pass alone, but fail together. Does one rely on something that the specification of another does not promise?",
			strings.Join(names[:last], ", "), names[last])})
	}
	// The command that replays a seed runs all of the student's functions, so prefer the seed that failed with them.
	shown := blamed
	if all.found != nil && blamed.found != nil && all.found.Seed != 0 && all.found.Property == blamed.found.Property {
		shown = all
	}
	for _, g := range t.grades {
		if slices.Contains(names, g.Exercise) {
			g.fail(shown.found, shown.err, t.book.reached())
			g.Message = note + g.Message + t.replayCaveat(shown)
		}
	}
	for _, name := range names {
		delete(t.passing, name)
	}
}

// replayCaveat warns if the command that replays a seed would run more solutions than the judge did.
func (t together) replayCaveat(b *failingSet) string {
	if b.found == nil || b.found.Seed == 0 || slices.Equal(b.names, namesOf(where(exercises, t.book.isWritten))) {
		return ""
	}
	return labelled("note", []string{"This run used the reference for some functions that you wrote. The command uses all of yours, so its run may differ. make sim SEEDS=200 tries other seeds."})
}
