package play

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"dbdb/tests/sim"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/require"
)

// This file tests the Raft code with schedules, which are random scripts (schedule.go).

var (
	seedsFlag  = flag.Int("seeds", 0, "the number of schedules, or of recorded runs, to play")
	fromFlag   = flag.Uint64("from", 1, "the first seed")
	shrinkFlag = flag.Bool("shrink", true, "shrink a script that fails")
	safetyFlag = flag.Bool("safety", false, "judge a variant of Raft, which may be stuck or break the rules inside a server")
)

// TestSchedules plays one schedule for each seed. It expects that no check fails, and that the cluster recovers
// afterwards. If some schedules fail, it shrinks and prints a schedule with the gravest kind of failure.
func TestSchedules(t *testing.T) {
	schedules := uint64(300)
	switch {
	case *seedsFlag > 0:
		schedules = uint64(*seedsFlag)
	case testing.Short():
		schedules = 30
	}
	end := *fromFlag + schedules
	if *safetyFlag {
		checkSafety(t, *fromFlag, end)
		return
	}

	tally := verdict.Tally{Unit: "schedules"}
	for seed := *fromFlag; seed < end && !tally.IsOver(); seed++ {
		_, failure := new(Player).Schedule(seed, nil)
		tally.Add(failure.Finding(seed, rerun("TestSchedules", seed)))
	}
	require.NoError(t, tally.Submit()) // The tally counts toward the verdict of "make partition".

	if gravest := verdict.Gravest(tally); gravest != nil {
		t.Log(verdict.Headline(tally))
		const seedsToCompare = 200
		reportShortest(t, gravest.Seed, min(gravest.Seed+seedsToCompare, end))
	}
}

// checkSafety plays the schedules from first until end, and fails only on a wrong result. A variant of Raft
// that never acknowledged anything would be safe too, so a tenth of the schedules must have an
// acknowledged request.
func checkSafety(t *testing.T, first, end uint64) {
	isAcknowledged := func(c sim.ClientState) bool { return c.Outcome == sim.Acknowledged }
	served := uint64(0)
	for seed := first; seed < end; seed++ {
		player := &Player{PromisesOnly: true}
		script, failure := player.Schedule(seed, nil)
		if failure != nil && failure.Kind == verdict.WrongResult {
			command := rerun("TestSchedules", seed) + " -safety"
			t.Fatalf("As a script for tests/scripts:\n\n%s%v\nTo repeat it: %s", script, failure, command)
		}
		if slices.ContainsFunc(player.Stage.Clients(), isAcknowledged) {
			served++
		}
	}
	t.Logf("%d of %d schedules had an acknowledged request", served, end-first)
	require.GreaterOrEqual(t, served, (end-first)/10)
}

// rerun returns the command that repeats one seed of a test.
func rerun(test string, seed uint64) string {
	return fmt.Sprintf("go test ./tests/sim/play -run %s -from=%d -seeds=1", test, seed)
}

// reportShortest reports the shortest schedule from first until end that has the same kind of failure as
// first. A long script may use up the budget for shrinking while it is still too long to read.
func reportShortest(t *testing.T, first, end uint64) {
	best := first
	script, failure := new(Player).Schedule(first, nil)
	for seed := first + 1; seed < end && *shrinkFlag; seed++ {
		other, otherFailure := new(Player).Schedule(seed, nil)
		if otherFailure != nil && otherFailure.Kind == failure.Kind && len(other) < len(script) {
			best = seed
			script, failure = other, otherFailure
		}
	}
	report(t, script, failure, "Found by chance.", "\nTo repeat it: "+rerun("TestSchedules", best))
}

// FuzzSchedule is like TestSchedules, but the fuzzer's input makes the choices in place of a random generator.
func FuzzSchedule(f *testing.F) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		input := make([]byte, 500)
		for k := range input {
			input[k] = byte(r.IntN(256))
		}
		f.Add(input)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newSchedule(new(Player), &choices{data}, nil)
		failure := s.play()
		if failure != nil {
			report(t, s.script, failure, "Found by fuzzing.", "")
		}
	})
}

// choices are the bytes of a fuzzer's input, one for each choice. When they are used up, each
// further choice is 0.
type choices struct{ left []byte }

func (c *choices) isExhausted() bool { return len(c.left) == 0 }

// IntN scales the next byte to a number below n.
func (c *choices) IntN(n int) int {
	if len(c.left) == 0 {
		return 0
	}
	b := c.left[0]
	c.left = c.left[1:]
	return int(b) * n / 256
}

// shrinkBudget is the number of commands that report may spend on shrinking. A larger budget can take minutes.
const shrinkBudget = 300_000

// report ends the test with a failing script, which it shrinks first. origin says how the script was found, and
// reproduce says how to repeat the failure. While the fuzzer runs, report does not shrink, because the fuzzer
// minimizes its own inputs. The script is shrunk when the saved input is played again.
func report(t *testing.T, script Script, failure *sim.Failure, origin, reproduce string) {
	t.Helper()
	fuzzing := flag.Lookup("test.fuzz").Value.String() != ""
	if !*shrinkFlag || fuzzing {
		t.Fatalf("As a script for tests/scripts:\n\n%s%v\n%s", script, failure, reproduce)
	}
	short, shortFailure := script.ShrinkWithin(shrinkBudget)
	if shortFailure == nil {
		t.Fatalf("This script failed once, but does not fail again:\n\n%s%v\n%s", script, failure, reproduce)
	}
	t.Fatalf("Shrunk from %d commands to %s%s", len(script), short.Counterexample(origin), reproduce)
}
