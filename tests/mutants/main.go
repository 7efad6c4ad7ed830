// Command mutants runs mutation tests: it injects one bug (a mutant) at a time and reports which
// test detects (kills) it. A surviving mutant reveals a gap in the tests.
//
//	go run ./tests/mutants                 all mutants
//	go run ./tests/mutants figure-8        one, with the output of the test that fails
//	go run ./tests/mutants -engine exploration
//	                                       only this engine, which need not kill all of them
//	go run ./tests/mutants -exercise       the list of exercises
//	go run ./tests/mutants -exercise 1
//	                                       how a cluster with that mutant behaves, then the answer
//
// A mutant is a file NAME.patch beside this one: the rule that it breaks, how, what a user sees, and
// a diff. `go test -overlay` uses patched copies of the files, so nothing in the tree changes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"

	"dbdb/tests/mutants/mutant"
)

func main() {
	only := flag.String("engine", "", "use only this engine: scripts, puzzles, partition, unit tests, schedules, simulator or exploration")
	exercise := flag.Bool("exercise", false, "show a mutant as an exercise; without a name: list them")
	flag.Parse()
	names := flag.Args()
	if n, err := strconv.Atoi(flag.Arg(0)); err == nil { // of the list of exercises
		if all, err := mutant.Load("tests/mutants", nil); err == nil && n > 0 && n <= len(all) {
			names = []string{inOrder(all)[n-1].Name}
		}
	}
	mutants, err := mutant.Load("tests/mutants", names)
	switch {
	case err != nil:
	case !*exercise:
		err = try(mutants, *only, flag.NArg() > 0)
	case flag.NArg() == 0:
		list(mutants)
	default:
		for _, m := range mutants {
			err = errors.Join(err, show(m))
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

// try prints a table of the mutants, a row as soon as it is known.
func try(mutants []mutant.Mutant, only string, verbose bool) error {
	used := slices.DeleteFunc(slices.Clone(engines), func(e engine) bool { return only != "" && e.name != only })
	if len(used) == 0 {
		return fmt.Errorf("there is no engine %q", only)
	}
	const row = "%-6s %-39s %-12s %s\n"
	fmt.Printf(row, "", "mutant", "killed by", "broken rule")
	killed := 0
	for k, m := range mutants {
		by, output, err := killedBy(m, used)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", m.Name, err)
		case by == "":
			by = "SURVIVES"
		default:
			killed++
		}
		fmt.Printf(row, fmt.Sprintf("%d/%d", k+1, len(mutants)), m.Name, by, m.Rule)
		if verbose {
			fmt.Printf("\n%s\n%s", m.Patch, output)
		}
	}
	fmt.Printf("%d of %d mutants were killed\n", killed, len(mutants))
	if killed < len(mutants) && only == "" {
		return errors.New("some mutants survive")
	}
	return nil
}
