package lab

// This file spreads the seeds of a part over the cores, and counts their results.

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
)

const (
	// batchSize is the number of seeds in one worker. It bounds the memory that endless goroutines can keep.
	batchSize = 25
	// DefaultSeeds and ShortSeeds are the numbers of seeds for each part, without and with -short.
	DefaultSeeds, ShortSeeds = 150, 10
	// maxHangs ends the grading of a part, because each hang takes seconds.
	maxHangs = 20
)

func seedCount() int {
	switch {
	case *seedsFlag > 0:
		return *seedsFlag
	case testing.Short():
		return ShortSeeds
	}
	return DefaultSeeds
}

func seedsJob(p Part, first, count int) Job {
	return Job{Part: p, Seed: first, Count: count, WithoutJoining: !*joiningFlag}
}

// tally counts the seeds of one part.
type tally struct {
	mu            sync.Mutex
	passed        []Result
	failed, hangs int
	first         *Result // the failure of the lowest seed
}

func (t *tally) add(r Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.HasPassed() {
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

// runSeeds runs one batch of seeds on each core at a time.
func runSeeds(p Part) *tally {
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
func runBatch(p Part, seed, end int, result *tally) {
	for seed < end && result.needs(seed) {
		for _, r := range runWorker(seedsJob(p, seed, end-seed)) {
			result.add(r)
			seed++
		}
	}
}

func printGrade(p Part, result *tally) {
	passed := len(result.passed)
	total := passed + result.failed
	perMille := 1000 * passed / total // Rounding down reserves 100% for a part without a failure.
	fmt.Printf("%v: %d of %d seeds pass (%.1f%%).\n", p, passed, total, float64(perMille)/10)
	if total < seedCount() {
		fmt.Printf("  The other seeds were left out, because %d seeds hung.\n", result.hangs)
	}
	fmt.Printf("  The first failure: %s\n", result.first.Command())
}
