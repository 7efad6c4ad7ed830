// Command fuzz runs Go's fuzzer on each fuzz target of some packages, for make fuzz. It stops at the first failure, and
// ends with a verdict in the words of make partition.
//
//	go run ./tests/fuzz 30s ./...
//
// The first sentence of a target's comment says what an input is, and what is checked. The command prints that sentence.
//
// targets.go finds the targets, and fuzzer.go runs one of them.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"dbdb/tests/verdict"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage, in the project's root: go run ./tests/fuzz FUZZTIME PACKAGE...")
		os.Exit(2)
	}
	// Ctrl-C also reaches the fuzzer, which then stops. This process stays, to say how far the run has got.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	hasPassed, err := run(ctx, os.Stdout, os.Args[1], os.Args[2:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	if !hasPassed {
		os.Exit(1)
	}
}

// run fuzzes the targets of the packages, and prints the verdict. After an error, there is no verdict.
func run(ctx context.Context, out io.Writer, fuzztime string, packages []string) (hasPassed bool, err error) {
	targets, err := findTargets(packages)
	if err != nil {
		return false, err
	}
	if err := printPlan(out, fuzztime, targets); err != nil {
		return false, err
	}
	tally := verdict.Tally{Unit: "fuzz targets"}
	var inputs int
	for k, t := range targets {
		fmt.Fprintf(out, "\n[%d of %d] %s\n%s\n", k+1, len(targets), t.dir, t.sentence)
		result := t.fuzz(out, fuzztime)
		inputs += result.inputs
		var found *verdict.Finding
		if result.hasFailed && ctx.Err() == nil {
			found, err = t.explain(out, result)
		}
		if ctx.Err() != nil {
			fmt.Fprintln(out, "    stopped by Ctrl-C")
			break
		}
		if err != nil {
			return false, err
		}
		tally.Add(found)
		if found != nil {
			break
		}
		fmt.Fprintf(out, "    passed: %v\n", result)
	}
	return printVerdict(out, tally, len(targets), inputs), nil
}

// printPlan says what will run, and for how long. It returns an error if fuzztime is not valid.
func printPlan(out io.Writer, fuzztime string, targets []target) error {
	total, err := multiply(fuzztime, len(targets))
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "Go's fuzzer changes a target's inputs at random, and builds on those that reach new code.")
	if len(targets) == 1 {
		fmt.Fprintf(out, "Fuzzing 1 target for %s, plus the time to compile.\n", total)
		return nil
	}
	fmt.Fprintf(out, "Fuzzing %d targets for %s in all, plus the time to compile.\n", len(targets), total)
	if targets[0].dir == clustersDir {
		fmt.Fprintf(out, "To fuzz only whole Raft clusters: make fuzz PACKAGES=%s\n", clustersDir)
	}
	return nil
}

// multiply returns count times fuzztime, which is a duration such as 1m30s, or a number of inputs such as 100x.
func multiply(fuzztime string, count int) (string, error) {
	if duration, err := time.ParseDuration(fuzztime); err == nil && duration > 0 {
		return (duration * time.Duration(count)).String(), nil
	}
	number, isNumber := strings.CutSuffix(fuzztime, "x")
	if inputs, err := strconv.Atoi(number); err == nil && isNumber && inputs > 0 {
		return verdict.Count(inputs*count, "input"), nil
	}
	return "", errors.New("FUZZTIME must be a duration such as 30s, or a number of inputs such as 100x, not " + strconv.Quote(fuzztime))
}

// printVerdict ends the output. A run passes only if all its targets have run, and none has failed.
func printVerdict(out io.Writer, tally verdict.Tally, targets, inputs int) (hasPassed bool) {
	hasFinding := len(tally.Findings) > 0
	isComplete := tally.Runs == targets
	headline := verdict.Headline(tally)
	if !hasFinding && !isComplete {
		headline = verdict.Incomplete
	}
	fmt.Fprintf(out, "\n%s", verdict.TextWith(headline, tally))
	if !hasFinding {
		fmt.Fprintf(out, "The fuzzer tried %s, and finished %d of %s.\n",
			verdict.Count(inputs, "input"), tally.Runs, verdict.Count(targets, "target"))
	}
	return isComplete && !hasFinding
}
