package sim

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"dbdb/tests/verdict"
)

// This file simulates a range of seeds on all cores for TestSim, and adds up their results.

// campaign is the simulation of a range of seeds.
type campaign struct {
	began time.Time
	seeds int // the number of seeds in the range

	mu         sync.Mutex    // guards the following fields while the workers run
	next       uint64        // the first seed that no worker has taken
	end        uint64        // the seed after the last seed of the range
	tally      verdict.Tally // the runs by kind of finding, for the verdict
	failed     []Result
	total      Result    // the sums of all runs' counters
	reportedAt time.Time // when the progress was last printed
}

func newCampaign(firstSeed uint64, seeds int) *campaign {
	return &campaign{
		began: time.Now(),
		seeds: seeds,
		next:  firstSeed,
		end:   firstSeed + uint64(seeds),
		tally: verdict.Tally{Unit: "simulations of Raft alone"},
		total: Result{marks: newMarks()},
	}
}

// run simulates seeds until none is left, or until enough of them have failed. Runs share no state, so
// each core gets a worker.
func (c *campaign) run() {
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(c.work)
	}
	workers.Wait()
}

func (c *campaign) work() {
	var w watchdog
	done := make(chan struct{})
	defer close(done)
	go c.watch(&w, done)
	for {
		seed, ok := c.takeSeed()
		if !ok {
			return
		}
		w.seed.Store(seed)
		c.add(Run(Options{Seed: seed, onEvent: func() { w.events.Add(1) }}))
	}
}

// takeSeed returns the next seed to simulate, or false if the campaign is over.
func (c *campaign) takeSeed() (seed uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	seed = c.next
	c.next++
	return seed, seed < c.end && !c.hasFailedEnough()
}

// hasFailedEnough reports whether the limit of -failures is reached. With -failures=0, the tally decides.
// The caller must hold c.mu.
func (c *campaign) hasFailedEnough() bool {
	if *failuresFlag == 0 {
		return c.tally.IsOver()
	}
	return len(c.failed) >= *failuresFlag
}

// add counts a finished run. With -seeds, a campaign may be long, so add also prints the progress.
func (c *campaign) add(res Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tally.Add(res.Failure.Finding(res.Seed, rerun(res.Seed)))
	c.total.Virtual += res.Virtual
	c.total.Events += res.Events
	c.total.Writes += res.Writes
	c.total.Reads += res.Reads
	c.total.marks.add(res.marks)
	if res.Failure != nil {
		c.failed = append(c.failed, res)
	}
	const progressInterval = 5 * time.Second
	if *seedsFlag > 0 && time.Since(c.reportedAt) > progressInterval {
		c.reportedAt = time.Now()
		fmt.Fprintln(os.Stderr, c.summary())
	}
}

// gravestFailures returns up to limit failed runs, gravest first. Equally grave runs are ordered by
// seed, so that the order does not depend on which worker was faster.
func (c *campaign) gravestFailures(limit int) []Result {
	slices.SortFunc(c.failed, func(a, b Result) int {
		return cmp.Or(cmp.Compare(a.Failure.Kind, b.Failure.Kind), cmp.Compare(a.Seed, b.Seed))
	})
	return c.failed[:min(len(c.failed), limit)]
}

// summary describes the campaign so far in one line.
func (c *campaign) summary() string {
	total := &c.total
	reachedMarks := len(total.marks) - len(total.marks.missing())
	virtual := time.Duration(total.Virtual) * time.Microsecond
	speed := virtual.Seconds() / time.Since(c.began).Seconds()
	return fmt.Sprintf("%d of %d seeds, %d of %d kinds of event reached, %.2f virtual hours, %.0f virtual seconds per second, "+
		"%d events, %d writes, %d reads, %d failed",
		c.tally.Runs, c.seeds, reachedMarks, len(total.marks), virtual.Hours(), speed,
		total.Events, total.Writes, total.Reads, len(c.failed))
}
