package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dbdb/tests/sim/play"
)

// transcripts returns the scenarios and the scripts of tests/scripts, the short ones first. The scripts of
// later chapters are in the order of their chapters.
func transcripts(chapterReached int) (reached, later []play.Script) {
	paths, _ := filepath.Glob("tests/scripts/0*/[^.]*.txt")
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
		if chapterOf(script) <= chapterReached {
			reached = append(reached, script)
		} else {
			later = append(later, script)
		}
	}
	slices.SortStableFunc(later, func(a, b play.Script) int { return chapterOf(a) - chapterOf(b) })
	return reached, later
}
