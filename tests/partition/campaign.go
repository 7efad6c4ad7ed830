package partition

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// resultVariable names the file through which a child process returns its result.
const resultVariable = "PARTITION_TEST_RESULT"

// campaign runs many seeds on all cores. Each seed gets a process of its own, because a panic in a node ends the
// process, and because a replay must begin in the same state.
type campaign struct {
	first    uint64
	minSeeds int
	maxSeeds int                      // it continues up to here while a guarantee has not been exercised
	duration time.Duration            // it continues in any case until this much real time has passed
	repeat   int                      // how often each seed runs; all its runs must have the same history
	flags    []string                 // for each child
	outline  func(seed uint64) result // what is known of a seed before it runs
	dir      string
	progress io.Writer

	mu           sync.Mutex
	began        time.Time
	lastProgress time.Time
	started      int
	finished     int
	virtual, cpu time.Duration
	checked      map[string]int
	faults       int     // injected so far
	shown        *result // the first of the most relevant seeds
}

// How much a seed's result matters to its campaign.
const (
	seedPassed = iota
	seedFailed
	seedEndsCampaign
)

func relevance(r result) int {
	switch {
	case len(r.Violations) == 0:
		return seedPassed
	case *until != "" && r.violation(*until) == nil:
		return seedFailed
	}
	return seedEndsCampaign
}

// run returns the result of one seed, with the totals of all.
func (c *campaign) run() result {
	c.began, c.lastProgress, c.checked = time.Now(), time.Now(), map[string]int{}
	concurrently(runtime.GOMAXPROCS(0), func(int) {
		for seed, more := c.next(); more; seed, more = c.next() {
			c.add(c.runRepeatedly(seed))
		}
	})
	c.printProgress()
	r := *c.shown
	r.Seeds, r.Checked = c.finished, c.checked
	return r
}

func (c *campaign) next() (seed uint64, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isOver() {
		return 0, false
	}
	seed = c.first + uint64(c.started)
	c.started++
	return seed, true
}

func (c *campaign) isOver() bool {
	if c.shown != nil && relevance(*c.shown) == seedEndsCampaign {
		return true
	}
	if c.started < c.minSeeds || time.Since(c.began) < c.duration {
		return false
	}
	isUnexercised := func(g guarantee) bool { return c.checked[g.Name] == 0 }
	return c.started >= c.maxSeeds || !slices.ContainsFunc(guarantees(), isUnexercised)
}

func (c *campaign) add(r result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finished++
	for guarantee, count := range r.Checked {
		c.checked[guarantee] += count
	}
	c.faults += len(r.Faults)
	if c.shown == nil || relevance(r) > relevance(*c.shown) {
		c.shown = &r
	}
	if time.Since(c.lastProgress) > max(5*time.Second, time.Since(c.began)/10) {
		c.printProgress()
	}
}

func (c *campaign) printProgress() {
	c.lastProgress = time.Now()
	fmt.Fprintf(c.progress, "virtual: %d seeds in %.0f s: %.2f virtual hours, %.2f per CPU minute\n",
		c.finished, time.Since(c.began).Seconds(), c.virtual.Hours(), c.virtual.Hours()/c.cpu.Minutes())
}

func (c *campaign) runRepeatedly(seed uint64) result {
	r := c.runInChild(seed)
	for range c.repeat - 1 {
		again := c.runInChild(seed)
		if again.History != r.History {
			r.add(violation{Guarantee: stability, Summary: fmt.Sprintf("two runs of the seed differ: their histories are %s and %s", r.History, again.History)})
			r.Rerun = strings.Replace(r.Rerun, "-seeds 1", fmt.Sprint("-seeds 1 -repeat ", c.repeat), 1)
			break
		}
	}
	return r
}

// runInChild runs TestSeed. Its timeout only catches a run in which virtual time has stopped for good.
func (c *campaign) runInChild(seed uint64) (r result) {
	resultFile := filepath.Join(c.dir, fmt.Sprint(seed))
	defer os.Remove(resultFile)
	args := []string{"-test.run=^TestSeed$", "-test.v", "-test.timeout=10m", fmt.Sprint("-seed=", seed)}
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		args = append(args, "-test.gocoverdir="+dir)
	}
	self, err := os.Executable()
	check(err)
	child := exec.Command(self, slices.Concat(args, c.flags)...)
	child.Env = append(child.Environ(), resultVariable+"="+resultFile, "GOMAXPROCS=1", "GOGC=400", "TMPDIR="+c.dir)
	output, err := child.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		check(err)
	}
	r = c.outline(seed)
	encoded, _ := os.ReadFile(resultFile) // a child that crashes leaves none
	if json.Unmarshal(encoded, &r) != nil || err != nil && len(r.Violations) == 0 {
		r.add(describeCrash(string(output), child.ProcessState))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.virtual += r.Duration
	c.cpu += child.ProcessState.UserTime() + child.ProcessState.SystemTime()
	return r
}

// describeCrash splits the output of a child into the nodes' last log lines, and the stacks of its panic or the
// output of its test.
func describeCrash(output string, exit *os.ProcessState) violation {
	v := violation{Guarantee: stability, Summary: "the run ended without a verdict: " + exit.String()}
	if at := crashLine.FindStringIndex(output); at != nil {
		v.Summary = output[at[0]:at[1]]
		v.Stacks = strings.TrimSpace(output[at[1]:])
		output = output[:at[0]]
	}
	var other string
	for line := range strings.Lines(output) {
		if logTime.MatchString(line) {
			v.Logs = append(v.Logs, strings.TrimSpace(line))
		} else {
			other += line
		}
	}
	v.Logs = v.Logs[max(len(v.Logs)-100, 0):]
	v.Stacks = cmp.Or(v.Stacks, strings.TrimSpace(other))
	return v
}
