package lab

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	partFlag    = flag.Int("part", 0, "run only this part, from 1 to 4")
	seedFlag    = flag.Int("seed", 0, "run only this seed of a -part; -v then prints all events and the servers' logs")
	fromFlag    = flag.Int("from", 1, "the first seed")
	seedsFlag   = flag.Int("seeds", 0, "the number of seeds for each part (default 150, or 10 with -short)")
	gradeFlag   = flag.Bool("grade", false, "continue after failures, and print each part's share of passing seeds")
	stepsFlag   = flag.Bool("steps", true, "run each part's steps before its random runs")
	joiningFlag = flag.Bool("joining", true, "test AddServer in part 4")
	eventsFlag  = flag.Int("events", 20, "the number of events that a failure shows")
	hangFlag    = flag.Duration("hang", 5*time.Second, "the real time after which a server counts as hung; 0 means never")
)

// Part is a part of the lab. It adds to the faults and the rules of the earlier parts.
type Part int

const (
	electionsPart Part = iota + 1
	logPart
	crashesPart
	snapshotsPart
)

func (p Part) String() string {
	names := []string{"elections", "the log", "crashes", "snapshots and joining"}
	return fmt.Sprintf("Part %d (%s)", int(p), names[p-1])
}

// Run tests the servers that start returns: the steps of each part, and then its random runs. The caller's folder must
// hold the servers' code.
func Run(t *testing.T, start func(*Process) Server) {
	stepResults = map[string]Result{}
	switch {
	case isWorker():
		work(t, newProgram(start), nil)
	case *partFlag < 0 || Part(*partFlag) > snapshotsPart:
		t.Fatal("-part must be 1, 2, 3 or 4")
	case *seedFlag < 0 || *seedsFlag < 0 || *eventsFlag < 0 || *fromFlag < 1:
		t.Fatal("-seed, -seeds, -from and -events must be positive")
	case *seedFlag != 0 && *partFlag == 0:
		t.Fatal("-seed needs a -part, as in: go test -part 2 -seed 7")
	case *seedFlag != 0:
		runAlone(t, newProgram(start), seedsJob(Part(*partFlag), *seedFlag, 1), nil)
	default:
		runParts(t)
	}
}

// stepResults is nil unless TestLab is among the selected tests.
var stepResults map[string]Result

// Step runs the story of a step, whose test has a name such as TestPart2Step1. After Run, it only repeats that verdict.
func Step(t *testing.T, start func(*Process) Server, story func(*Cluster)) {
	r, hasRun := stepResults[t.Name()]
	switch {
	case isWorker():
		work(t, newProgram(start), story)
	case stepResults == nil:
		runAlone(t, newProgram(start), StepsIn(t.Name())[0], story)
	case !hasRun:
		t.SkipNow()
	case !r.HasPassed():
		t.Fail()
	}
}

var stepName = regexp.MustCompile(`(?m)^(?:func )?(TestPart([1-4])Step\d\w*)`)

// StepsIn returns a job for each step that a text declares or lists.
func StepsIn(text string) (jobs []Job) {
	for _, match := range stepName.FindAllStringSubmatch(text, -1) {
		jobs = append(jobs, Job{Part: Part(match[2][0] - '0'), Step: match[1], Seed: 1, Count: 1})
	}
	return jobs
}

// runAlone stays in this process, so that a debugger reaches the servers. A worker first finds out if they will crash.
func runAlone(t *testing.T, subject program, job Job, story func(*Cluster)) {
	if !isDebugged() {
		job.Crash = foreseeCrash(job)
	}
	runHere(t, subject, job, story)
}

func runParts(t *testing.T) {
	names, err := exec.Command(os.Args[0], "-test.list=.").Output()
	check(err)
	var passed []Result
	for p := electionsPart; p <= snapshotsPart; p++ {
		isSelected := *partFlag == 0 || Part(*partFlag) == p
		hasStopped := t.Failed() && !*gradeFlag
		if !isSelected || hasStopped {
			continue
		}
		if *stepsFlag && !runSteps(p, StepsIn(string(names))) {
			t.Fail()
			if !*gradeFlag {
				return
			}
		}
		seeds := runSeeds(p)
		passed = append(passed, seeds.passed...)
		switch {
		case seeds.failed == 0:
			fmt.Printf("%v: %d of %d seeds pass (100%%).\n", p, len(seeds.passed), len(seeds.passed))
			continue
		case *gradeFlag:
			printGrade(p, seeds)
		default:
			printFailedSeed(*seeds.first)
		}
		t.Fail()
	}
	if !t.Failed() {
		printWarnings()
	}
	fmt.Print(DescribeLocking(passed))
}

// runSteps reports whether all steps of a part pass.
func runSteps(p Part, steps []Job) bool {
	steps = slices.DeleteFunc(steps, func(job Job) bool { return job.Part != p || (job.NeedsJoining() && !*joiningFlag) })
	passed := 0
	for _, job := range steps {
		r := runWorker(job)[0]
		stepResults[job.Step] = r
		if r.HasPassed() {
			passed++
		} else if !*gradeFlag {
			if r.Unwritten() == "" {
				fmt.Printf("%v fails in the step %s, which is in steps_test.go.\n\n", p, job.Step)
			}
			printFailure(withEvents(r))
			return false
		}
	}
	fmt.Printf("%v: %d of %d steps pass.\n", p, passed, len(steps))
	return passed == len(steps)
}

// DescribeLocking says in a line what the lab could not check in some runs that have passed, or returns "".
func DescribeLocking(passed []Result) string {
	const gap = "what can happen between an Unlock and the next Lock"
	withMutex, withLostPauses := 0, 0
	for _, r := range passed {
		if r.UsesMutex {
			withMutex++
		}
		if r.HasLostPauses {
			withLostPauses++
		}
	}
	switch {
	case len(passed) > 0 && withMutex == 0:
		return "Not checked: " + gap + ", because this Raft does not use the environment's r.mu.\n"
	case withLostPauses > 0:
		return fmt.Sprintf("Not checked in %d seeds: %s, because a second mutex prevents pauses.\n", withLostPauses, gap)
	}
	return ""
}

const unrepeatableHelp = `
This seed does not always fail in the same way, so your code makes choices that the seed does not decide.
Draw random numbers from r.random, and not from the functions of math/rand. The order of a loop over a map,
a select with several ready cases, and -race also vary. Until then, add -count 50 to the command.
`

func printFailedSeed(first Result) {
	fmt.Printf("%v fails in the random run with seed %d.\n", first.Part, first.Seed)
	r := shortest(first)
	if r.Seed != first.Seed {
		fmt.Printf("That run has %d events. Seed %d breaks the same rule, and is shown instead. It has %d events.\n", first.Events, r.Seed, r.Events)
	}
	fmt.Println()
	printFailure(withEvents(r))
	if r.dependsOnRealTime() || r.Rule == raceRule {
		return
	}
	const repeats = 5 // One repeat can end in the same way by chance.
	for range repeats {
		again := runWorker(seedsJob(r.Part, r.Seed, 1))[0]
		if again.headline() != r.headline() {
			fmt.Print(unrepeatableHelp)
			return
		}
	}
}

// headline leaves out the stacks, which differ from run to run.
func (r Result) headline() string {
	firstLine, _, _ := strings.Cut(r.Explanation, "\n")
	return r.Rule + firstLine
}
