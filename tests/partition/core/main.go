// Command core checks the core, package raft, at the beginning of make partition. Its checks come first because they
// name a broken rule of Raft, where a test of whole nodes shows only a symptom.
//
//	go run ./tests/partition/core -from=1 bin/core.json
//
// Each check is a stage, and yields a tally: the number of its runs, and a finding for each run that has failed. Package
// verdict orders the kinds of finding, of which a wrong result is the gravest. After a wrong result or a hang, the
// command prints the verdict and fails. Otherwise it saves the tallies in the file, and leaves the verdict to the
// partition suite, which may find something graver.
//
// stages.go lists the stages, and tally.go runs one of them.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"dbdb/tests/verdict"
)

func main() {
	firstSeed := flag.Uint64("from", 1, "the first seed")
	hasOwnCode := flag.Bool("own", false, "the code has a student's own version of a function of the course")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage, in the project's root: go run ./tests/partition/core [-from=SEED] [-own] FILE")
		os.Exit(2)
	}
	talliesFile := flag.Arg(0)
	fmt.Printf("Checking Raft alone, without the rest of a node. FROM=%d repeats these runs.\n", *firstSeed)
	err := runAll(os.Stdout, stages(*firstSeed, *hasOwnCode), talliesFile)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

var errEndedEarly = errors.New("the remaining stages were skipped")

// runAll runs the stages until one finds a wrong result, or hangs. If none does, it saves their tallies at path.
func runAll(out io.Writer, stages []stage, path string) error {
	var tallies []verdict.Tally
	for _, s := range stages {
		earlier := verdict.Gravest(tallies...)
		if s.isOrdinaryTests && earlier != nil {
			continue // Ordinary tests would fail for the same cause, but could not say how grave it is.
		}
		tally, err := s.run()
		if err != nil {
			return err
		}
		if tally.Runs == 0 { // The stage has passed without submitting a tally, so there is nothing to show.
			continue
		}
		fmt.Fprintln(out, tally)
		// Only the gravest finding's evidence is shown, so no other finding is worth shrinking.
		found := verdict.Gravest(tally)
		if isGraver(found, earlier) && s.canShrink(*found) {
			fmt.Fprintf(out, "Shrinking seed %d.\n", found.Seed)
			// The command is a test that shows the shrunk script by failing, so its error is expected.
			tally.Evidence, _ = s.shrink(found.Seed).run()
		}
		tallies = append(tallies, tally)
		if tally.HasWrongResult() || tally.HasHung {
			fmt.Fprintf(out, "\n%s\n%s", tally.Evidence, verdict.Text(tallies...))
			return errEndedEarly
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return verdict.Save(path, tallies...)
}

// canShrink reports whether the stage can reduce a finding to a short script. A crash has no seed to start from.
func (s stage) canShrink(found verdict.Finding) bool { return s.shrink != nil && found.Seed != 0 }

// isGraver reports whether a finding is graver than an earlier finding. Either is nil if nothing was found.
func isGraver(found, earlier *verdict.Finding) bool {
	if found == nil {
		return false
	}
	return earlier == nil || found.Kind.IsGraverThan(earlier.Kind)
}
