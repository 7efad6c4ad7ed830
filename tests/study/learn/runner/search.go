package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
	"dbdb/tests/study/learn/lab"
)

// introducedIn has the chapter that introduces a word of a script. Other words belong to chapter 1.
var introducedIn = map[string]int{
	"crash": 6, "start": 6, "slow": 6,
	"compacting": 7,
	"get":        8, "open": 8, "ttl": 8,
	"add": 9, "remove": 9, "spares": 9, "wipe": 9, "raise": 9, "transfer": 9, "pre-vote": 9, "check-quorum": 9, "suspect": 9,
}

const lastChapter = 9

var word = regexp.MustCompile(`[a-z-]+`)

func chapterOf(s play.Script) int {
	chapter := 1
	for _, w := range word.FindAllString(strings.Join(s, " "), -1) {
		chapter = max(chapter, introducedIn[w])
	}
	return chapter
}

func wordsAfter(chapter int) (words []string) {
	for w, c := range introducedIn {
		if c > chapter {
			words = append(words, w)
		}
	}
	return words
}

// search looks for a run of a cluster that violates a property of package sim: one of Figure 3, a
// guarantee to clients, or recovery once all faults end. It never compares runs to reach a verdict.
type search struct {
	lab.Job
	*verdict
}

// run first tries scripts from the chapters that the student has reached. If a direct case has failed, run shows the
// consequence: a violation, or else the first step that differs from the reference.
func (s search) run() {
	reached, later := s.transcripts()
	direct := s.found
	lab.Use(s.Solutions)
	if f := splitVotes(direct); f != nil {
		s.report(f)
		return
	}
	script, failure := s.try(reached, s.Schedules/2, 1, s.Chapter)
	if failure == nil {
		script, failure = s.try(later, s.Schedules/2, 1+s.Schedules/2, lastChapter)
	}
	if failure != nil {
		s.reportFailure(script, failure, direct) // in case the solution hangs while the script shrinks
		lab.Begin()
		script, failure = shrink(script, failure)
		s.reportFailure(script, failure, direct)
	}
	// The playground cannot show a failure that comes only after the script.
	if direct != nil && (failure == nil || len(script) > maxIllustration || replay(script, false) == nil) {
		s.illustrate(slices.Concat(reached, later), *s.found)
	}
}

// replayScript plays only the script of the job.
func (s search) replayScript() {
	lab.Use(s.Solutions)
	if failure := replay(s.Script, true); failure != nil {
		s.reportFailure(s.Script, failure, nil)
	}
}

// maxIllustration is the length of the longest script that still shows a mistake clearly.
const maxIllustration = 30

// storiesPerSchedule gives stories and schedules about the same total time.
const storiesPerSchedule = 6

// transcripts returns the scenarios and the scripts of tests/scripts, the short ones first. The scripts of
// later chapters are in the order of their chapters.
func (s search) transcripts() (reached, later []play.Script) {
	paths, _ := filepath.Glob("tests/scripts/0*/*.txt")
	all := slices.Clone(scenarios)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			panic(err)
		}
		// A lesson that starts over with a second cluster would make a confusing counterexample.
		if strings.Count(string(text), "\ncluster ") <= 1 {
			all = append(all, play.ParseScript(string(text)))
		}
	}
	slices.SortStableFunc(all, func(a, b play.Script) int { return len(a) - len(b) })
	for _, script := range all {
		if chapterOf(script) <= s.Chapter {
			reached = append(reached, script)
		} else {
			later = append(later, script)
		}
	}
	slices.SortStableFunc(later, func(a, b play.Script) int { return chapterOf(a) - chapterOf(b) })
	return reached, later
}

// try plays the given scripts and then random scripts, and returns the first failure. The random scripts use no
// concept beyond chapter.
func (s search) try(scripts []play.Script, schedules, firstSeed, chapter int) (play.Script, *sim.Failure) {
	for _, script := range scripts {
		if failure := replay(script, true); failure != nil {
			return script, failure
		}
	}
	for seed := range schedules * storiesPerSchedule {
		script := story(uint64(firstSeed*storiesPerSchedule+seed), chapter)
		if failure := replay(script, false); failure != nil {
			return script, failure
		}
	}
	for seed := range schedules {
		lab.Begin()
		p := &play.Player{Step: lab.Note}
		if script, failure := p.Schedule(uint64(firstSeed+seed), wordsAfter(chapter)); failure != nil {
			return script, failure
		}
	}
	return nil, nil
}

// replay plays a script. With recovers, all faults then end, and the cluster must recover.
func replay(script play.Script, recovers bool) *sim.Failure {
	lab.Begin()
	p := &play.Player{Step: lab.Note}
	for _, line := range script {
		if p.Do(line); p.Stage.Failure() != nil {
			break
		}
	}
	if !recovers || p.Stage.Failure() != nil {
		p.Stage.Abandon()
		return p.Stage.Failure()
	}
	lab.Note(faultsEnd)
	return p.Stage.Finish()
}

const faultsEnd = "(all faults end, and the cluster runs by itself)"

// shrinkBudget allows about half a second. It counts commands, so that every machine finds the same counterexample.
const shrinkBudget = 25_000

func shrink(script play.Script, failure *sim.Failure) (play.Script, *sim.Failure) {
	short, shrunk := script.ShrinkWithin(shrinkBudget)
	if shrunk == nil { // the solution is not deterministic
		return script, failure
	}
	return short, shrunk
}

func (s search) reportFailure(script play.Script, failure *sim.Failure, direct *lab.Finding) {
	var f lab.Finding
	if direct != nil {
		f = *direct
	} else {
		f = explain(script, failure, s.Solutions)
	}
	f.Script, f.At, f.Chapter = script, len(script)-1, chapterOf(script)
	addViolation(&f, failure)
	if replay(script, false) != nil {
		f.Events = milestones(record(script, s.Solutions))
	}
	s.report(&f)
}

// illustrate gives a finding the first script that runs differently from the reference.
func (s search) illustrate(scripts []play.Script, f lab.Finding) {
	for _, script := range scripts {
		if at, _, _ := firstDifference(record(script, s.Solutions), record(script, nil)); at > 0 {
			f.Script, f.At, f.Departs = script[:at+1], at, true
			f.Chapter = max(f.Chapter, chapterOf(f.Script))
			f.Events = nil // they belong to the script that this one replaces
			s.report(&f)
			return
		}
	}
}
