package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dbdb/tests/study/lab"
	"dbdb/tests/testkit/gotool"
)

const (
	lastPart        = 4
	stepPoints      = 10 // The steps of a part share these points.
	randomRunPoints = 15

	// stepLimit ends a step that the lab's own watchdog misses, such as one that hangs in an init function. A correct
	// step needs a hundredth of this time.
	stepLimit = 15 * time.Second
	tooLate   = "This test has not ended in time, so it scores 0."
	limitNote = "The grading has reached its time limit, and the unfinished tests score 0.\n"
)

// score runs one worker at a time. The steps of all parts come first, because they give the most points for their time.
func (s *submission) score(ctx context.Context, p plan) (*results, error) {
	source, err := os.ReadFile(filepath.Join(s.dir, "steps_test.go"))
	if err != nil {
		return nil, err
	}
	r := &results{Output: s.notes, Tests: []test{}}
	plain, err := s.compile(ctx, false)
	if ctx.Err() != nil {
		r.Output += limitNote
		return r, nil
	}
	if gotool.IsFault(err) {
		return nil, err
	}
	if err != nil {
		r.Output += "The submission does not compile: " + shorten(err.Error())
		return r, nil
	}
	g := &grading{submission: s, plan: p, plain: plain}
	steps := lab.StepsIn(string(source))
	if !p.hasJoining {
		steps = slices.DeleteFunc(steps, lab.Job.NeedsJoining)
	}
	for _, part := range p.parts {
		r.Tests = append(r.Tests, g.scoreSteps(ctx, part, steps))
	}
	for _, part := range p.parts {
		r.Tests = append(r.Tests, g.scoreRandomRuns(ctx, part))
	}
	if g.fault != nil {
		return nil, g.fault
	}
	r.Output = s.notes + lab.DescribeLocking(g.passedSeeds)
	if ctx.Err() != nil {
		r.Output += limitNote
	}
	r.finish()
	return r, nil
}

// grading is the run of one submission's tests.
type grading struct {
	*submission
	plan
	plain, race  string // are the paths of the two programs
	hasTriedRace bool
	passedSeeds  []lab.Result
	// fault is the first fault of the machine. After it, nothing more runs, and all scores are void.
	fault error
}

func (g *grading) scoreSteps(ctx context.Context, part lab.Part, all []lab.Job) test {
	steps := slices.DeleteFunc(slices.Clone(all), func(step lab.Job) bool { return step.Part != part })
	passed := 0
	failures := ""
	for _, step := range steps {
		stepCtx, cancel := context.WithTimeout(ctx, stepLimit)
		_, failure := g.run(stepCtx, g.plain, step)
		cancel()
		if failure == "" {
			passed++
		}
		failures += failure
	}
	return test{
		Name:     fmt.Sprintf("%v: steps", part),
		Number:   fmt.Sprintf("%d.1", part),
		Score:    stepPoints * float64(passed) / float64(len(steps)),
		MaxScore: stepPoints,
		Output:   fmt.Sprintf("%d of %d steps pass.\n%s", passed, len(steps), failures),
	}
}

func (g *grading) scoreRandomRuns(ctx context.Context, part lab.Part) test {
	t := test{Name: fmt.Sprintf("%v: random runs", part), Number: fmt.Sprintf("%d.2", part), MaxScore: randomRunPoints}
	job := lab.Job{Part: part, Seed: g.from, Count: g.seeds, WithoutJoining: !g.hasJoining}
	passed, failure := g.run(ctx, g.plain, job)
	g.passedSeeds = append(g.passedSeeds, passed...)
	t.Output = fmt.Sprintf("%d of %d seeds pass in a row.\n%s", len(passed), g.seeds, failure)
	if failure != "" {
		return t
	}
	if g.hasRaceDetector(ctx) {
		job.Count = min(job.Count, lab.ShortSeeds)
		passed, failure = g.run(ctx, g.race, job)
		t.Output += fmt.Sprintf("With -race, %d of %d seeds pass in a row.\n%s", len(passed), job.Count, failure)
	}
	if failure == "" {
		t.Score = randomRunPoints
	}
	return t
}

// hasRaceDetector compiles the second program when it is first needed. A lack of time is no lack of a race detector.
func (g *grading) hasRaceDetector(ctx context.Context) bool {
	if !g.hasTriedRace {
		g.hasTriedRace = true
		binary, err := g.compileWithRace(ctx)
		switch {
		case err == nil:
			g.race = binary
		case gotool.IsFault(err): // Without the check, a data race would get full marks.
			g.fault = err
		case ctx.Err() == nil:
			g.notes += "Not checked: data races, because the race detector cannot run here: " + shorten(err.Error())
		}
	}
	return g.race != "" || ctx.Err() != nil
}

// run stops at a job's first failure, and describes it.
func (g *grading) run(ctx context.Context, binary string, job lab.Job) (passed []lab.Result, failure string) {
	for job.Count > 0 {
		results := g.runWorker(ctx, binary, job)
		if g.fault != nil {
			return passed, g.fault.Error()
		}
		for _, r := range results {
			command := r.Command()
			if binary != g.plain && !strings.HasSuffix(command, " -race") {
				command += " -race"
			}
			switch {
			case r.HasExited && ctx.Err() != nil:
				return passed, fmt.Sprintf("\n%s\nTo repeat it: %s\n", tooLate, command)
			case r.Unwritten() != "":
				return passed, fmt.Sprintf("\n%s\nTo repeat it: %s\n", r.Unwritten(), command)
			case !r.HasPassed():
				return passed, fmt.Sprintf("\nBroken rule: %s\n%sTo repeat it: %s\n", r.Rule, shorten(r.Explanation), command)
			}
			passed = append(passed, r)
			job.Seed++
			job.Count--
		}
	}
	return passed, ""
}

// runWorker sets g.fault if the worker cannot start, or has no room to write its results.
func (g *grading) runWorker(ctx context.Context, binary string, job lab.Job) []lab.Result {
	if g.fault != nil {
		return nil
	}
	results, err := lab.RunWorker(ctx, g.dir, binary, job)
	if err != nil {
		g.fault = gotool.StartFault(g.temp, err)
		return nil
	}
	if results[len(results)-1].HasExited {
		g.fault = gotool.CheckFolder(g.temp)
	}
	return results
}
