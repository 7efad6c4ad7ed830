package lab

import (
	"flag"
	"fmt"
	"path"
	"runtime"
	"sync"
	"testing"
	"time"
)

var (
	partFlag   = flag.Int("part", 0, "run only this part, from 1 to 4")
	seedFlag   = flag.Int("seed", 0, "run only this seed of a -part; -v then prints all events and the servers' logs")
	fromFlag   = flag.Int("from", 1, "the first seed")
	seedsFlag  = flag.Int("seeds", 0, "the number of seeds for each part (default 150, or 10 with -short)")
	gradeFlag  = flag.Bool("grade", false, "continue after failures, and print each part's share of passing seeds")
	eventsFlag = flag.Int("events", 20, "the number of events that a failure shows")
	hangFlag   = flag.Duration("hang", 5*time.Second, "the real time after which a server counts as hung; use 0 in a debugger")
)

// A part adds to the faults and the rules of the earlier parts.
type part int

const (
	electionsPart part = iota + 1
	logPart
	crashesPart
	snapshotsPart
)

func (p part) String() string {
	names := []string{"elections", "the log", "crashes", "snapshots and joining"}
	return fmt.Sprintf("Part %d (%s)", int(p), names[p-1])
}

const (
	// batchSize is the number of seeds in one worker. It bounds the memory that endless goroutines can keep.
	batchSize = 25
	// maxHangs ends the grading of a part, because each hang takes seconds.
	maxHangs = 20
)

// Run tests the servers that start returns. The caller's folder must hold the servers' code.
func Run(t *testing.T, start func(*Process) Server) {
	_, caller, _, _ := runtime.Caller(1)
	subject := program{start: start, folder: path.Dir(caller)}
	switch {
	case *partFlag < 0 || part(*partFlag) > snapshotsPart:
		t.Fatal("-part must be 1, 2, 3 or 4")
	case *seedFlag < 0 || *seedsFlag < 0 || *eventsFlag < 0 || *fromFlag < 1:
		t.Fatal("-seed, -seeds, -from and -events must be positive")
	case *seedFlag != 0 && *partFlag == 0:
		t.Fatal("-seed needs a -part, as in: go test -part 2 -seed 7")
	case *seedFlag != 0:
		runSeed(t, subject, part(*partFlag), *seedFlag)
	case isWorker():
		work(t, subject)
	default:
		runParts(t)
	}
}

func runParts(t *testing.T) {
	var locking lockingCoverage
	defer locking.print()
	for p := electionsPart; p <= snapshotsPart; p++ {
		if *partFlag != 0 && part(*partFlag) != p {
			continue
		}
		result := runPart(p)
		locking.add(result.passed)
		if result.failed == 0 {
			fmt.Printf("%v: %d of %d seeds pass (100%%).\n", p, len(result.passed), len(result.passed))
			continue
		}
		t.Fail()
		if !*gradeFlag {
			printFailure(p, *result.first)
			return
		}
		printGrade(p, result)
	}
}

// lockingCoverage counts the passing seeds in which the lab could not check the locking.
type lockingCoverage struct{ seeds, withoutMutex, withLostPauses int }

func (c *lockingCoverage) add(passed []result) {
	for _, r := range passed {
		c.seeds++
		if !r.UsesMutex {
			c.withoutMutex++
		} else if r.HasLostPauses {
			c.withLostPauses++
		}
	}
}

func (c *lockingCoverage) print() {
	switch {
	case c.seeds > 0 && c.withoutMutex == c.seeds:
		fmt.Println("Not checked: what can happen between an Unlock and the next Lock, because your Raft does not use the environment's r.mu.")
	case c.withLostPauses > 0:
		fmt.Printf("Not checked in %d seeds: what can happen between an Unlock and the next Lock, because a second mutex prevents pauses.\n",
			c.withLostPauses)
	}
}

func seedCount() int {
	switch {
	case *seedsFlag > 0:
		return *seedsFlag
	case testing.Short():
		return 10
	}
	return 150
}

// tally counts the seeds of one part.
type tally struct {
	mu            sync.Mutex
	passed        []result
	failed, hangs int
	first         *result // the failure of the lowest seed
}

func (t *tally) add(r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.hasPassed() {
		t.passed = append(t.passed, r)
		return
	}
	t.failed++
	if r.Rule == hangRule {
		t.hangs++
	}
	if t.first == nil || r.Seed < t.first.Seed {
		t.first = &r
	}
}

// needs reports whether a seed can still change the result.
func (t *tally) needs(seed int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if *gradeFlag {
		return t.hangs < maxHangs
	}
	return t.first == nil || seed < t.first.Seed
}

// runPart runs one batch of seeds on each core at a time.
func runPart(p part) *tally {
	result := &tally{}
	busyCores := make(chan struct{}, runtime.GOMAXPROCS(0))
	var batches sync.WaitGroup
	end := *fromFlag + seedCount()
	for first := *fromFlag; first < end; first += batchSize {
		busyCores <- struct{}{}
		batches.Go(func() {
			runBatch(p, first, min(first+batchSize, end), result)
			<-busyCores
		})
	}
	batches.Wait()
	return result
}

// runBatch starts another worker after each failure, because a failure ends its worker.
func runBatch(p part, seed, end int, result *tally) {
	for seed < end && result.needs(seed) {
		for _, r := range runWorker(p, seed, end-seed) {
			result.add(r)
			seed++
		}
	}
}

func printGrade(p part, result *tally) {
	passed := len(result.passed)
	total := passed + result.failed
	perMille := 1000 * passed / total // Rounding down reserves 100% for a part without a failure.
	fmt.Printf("%v: %d of %d seeds pass (%.1f%%).\n", p, passed, total, float64(perMille)/10)
	if total < seedCount() {
		fmt.Printf("  The other seeds were left out, because %d seeds hung.\n", result.hangs)
	}
	fmt.Printf("  The first failure: %s\n", result.first.command(p))
}

const unrepeatableHelp = `
This seed does not always fail in the same way, so your code makes choices that the seed does not decide.
Draw random numbers from r.random, and not from the functions of math/rand. The order of a loop over a map,
a select with several ready cases, and -race also vary. Until then, add -count 50 to the command.
`

func printFailure(p part, r result) {
	fmt.Printf("%v fails with seed %d.\n\n%s\nTo repeat it: %s\n", p, r.Seed, r.Report, r.command(p))
	fmt.Println("Add -v to see the events of all nodes, and the output of log.Printf.")
	if r.Rule == hangRule || r.Rule == memoryRule {
		return // The real time decides when such a seed ends.
	}
	again := runWorker(p, r.Seed, 1)[0]
	if again.Rule != r.Rule || again.Explanation != r.Explanation {
		fmt.Print(unrepeatableHelp)
	}
}
