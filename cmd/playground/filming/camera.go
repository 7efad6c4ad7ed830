package filming

import (
	"slices"
	"strconv"
	"strings"

	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
)

// This file runs a script for the web UI, and records the run as a Film (film.go).

// Camera runs scripts and records their films. The zero value is ready to use.
//
// The web UI sends the whole script after each click. A Camera keeps the cluster of the previous script, so if
// a script extends the previous script, only the new commands run. A breakpoint in the Raft code is then hit
// only by the new commands.
//
// While time passes and no server decides anything, the web UI does not append a command for each tick. It prolongs
// the last command instead, as from "run 7" to "run 8". Such a script also extends the previous script.
type Camera struct {
	PromisesOnly bool // see play.Player.PromisesOnly

	// Only PlayOn sets these two fields.
	judgesClients bool // whether the steps mark the clients that got a wrong result
	uncheckedFrom int  // the index of the first step that runs without checks, or 0 if all steps are checked

	player  play.Player
	witness play.Witness
	steps   []Step   // the steps that the player has executed, without their narration
	writes  []string // the distinct writes so far, such as x=1, whose count gives the next write its value

	filmBytes int // the size of steps as JSON

	events []play.Event // the events of the command that is running
}

// Request is the web UI's request for a film.
type Request struct {
	Script  string
	First   int  // the index of the first step to return, because the web UI already has the earlier steps
	IsLogs  bool // whether Script holds a student's typed logs instead, which package typedlogs answers
	PlaysOn bool // whether the film continues after a failed check (see PlayOn); First is then ignored
}

// Film runs a script until it ends or a check fails. The text may be a file of tests/scripts, or just
// one command per line.
func (c *Camera) Film(text string) *Film { return c.Serve(Request{Script: text}) }

// Serve is like Film, but returns only the requested steps.
func (c *Camera) Serve(r Request) *Film {
	if r.PlaysOn {
		return c.PlayOn(r.Script)
	}
	scenes, endComments := play.ParseScenes(r.Script)
	if !c.isExtendedBy(scenes) {
		c.reset()
	}
	if err := c.catchUp(scenes); err != nil {
		c.reset()
		return &Film{Steps: []Step{}, Refusal: err.Error()}
	}

	// The narration is added anew, because a script's comments may change while its commands stay the same.
	f := &Film{Steps: []Step{}}
	for k, step := range c.steps {
		scene := scenes[k]
		step.Narration = narrate(scene.Comments)
		step.Quiet = scene.IsQuiet && len(scene.Comments) == 0 // A step with a text of its own is more than setup.
		if step.Quiet {
			step.Waves = nil
		}
		f.Steps = append(f.Steps, step)
	}
	if len(f.Steps) == len(scenes) {
		f.ClosingNote = narrate(endComments).Note
	}
	if c.hasFailed() {
		failure := c.player.Stage.Failure()
		detail, _, _ := strings.Cut(failure.Detail, "\n")
		f.Failure = &Verdict{Check: failure.Check, Detail: detail}
	}
	first := min(max(r.First, 0), len(f.Steps))
	f.Steps = f.Steps[first:]
	return f
}

// Close releases the goroutines of the current cluster.
func (c *Camera) Close() {
	if c.player.Stage != nil {
		c.player.Stage.Abandon()
	}
}

// reset discards the cluster and the steps of the previous script.
func (c *Camera) reset() {
	c.Close()
	c.steps = nil
	c.filmBytes = 0
	c.writes = nil
	c.player = play.Player{Watch: c.watch, PromisesOnly: c.PromisesOnly}
}

// isExtendedBy reports whether scenes begins with all the commands that have already run.
func (c *Camera) isExtendedBy(scenes []play.Scene) bool {
	if len(c.steps) == 0 || len(scenes) < len(c.steps) {
		return false
	}
	for k, step := range c.steps {
		isLast := k == len(c.steps)-1
		isProlonged := isLast && step.Idle && ticksOf(scenes[k].Command) > ticksOf(step.Command)
		if step.Command != scenes[k].Command && !isProlonged {
			return false
		}
	}
	return true
}

// catchUp executes the part of a script that has not run yet, and records it in c.steps. It fails if the script
// exceeds a limit.
func (c *Camera) catchUp(scenes []play.Scene) error {
	if err := checkTicks(scenes); err != nil {
		return err
	}
	for k, scene := range scenes {
		hasStarted := k > 0 // Before the first command, there is no cluster yet.
		ticksDone := 0
		switch {
		case k < len(c.steps) && c.steps[k].Command == scene.Command:
			continue
		case k < len(c.steps): // Only a prolonged "run" command can differ from its recorded step.
			ticksDone = ticksOf(c.steps[k].Command)
		case hasStarted && c.isOver():
			return nil
		case hasStarted && k == c.uncheckedFrom:
			c.player.Stage.StopChecks()
		}
		step, err := c.execute(scene.Command, ticksDone)
		if err != nil {
			return err
		}
		if err := c.record(k, step); err != nil {
			return err
		}
	}
	return nil
}

// isOver reports whether the script must stop, because its first command created no cluster or a
// check has failed.
func (c *Camera) isOver() bool { return c.player.Stage == nil || c.hasFailed() }

// hasFailed reports whether a check has failed.
func (c *Camera) hasFailed() bool { return c.player.Stage != nil && c.player.Stage.Failure() != nil }

// execute runs a command and returns its Step. If the command is a prolonged "run", ticksDone of its
// ticks have already passed.
func (c *Camera) execute(command string, ticksDone int) (Step, error) {
	c.events = []play.Event{}
	output := ""
	var waves []Step
	isRun := ticksOf(command) > 0 && c.player.Stage != nil
	switch {
	case isRun:
		c.passTicks(ticksOf(command) - ticksDone)
	case commandName(command) == "settle" && c.player.Stage != nil:
		output, waves = c.settleInWaves(command)
	default:
		output = c.player.Do(command)
	}
	if err := c.checkInFlight(); err != nil {
		return Step{}, err
	}
	switch commandName(command) {
	case "set":
		c.noteWrite(command)
	case "cluster":
		c.writes = nil
	}

	step := c.stepNow(command, c.events)
	step.Waves = waves
	step.Idle = isRun && len(c.events) == 0
	step.Error = play.WhyNoEffect(output)
	if !c.isOver() {
		nextValue := len(c.writes) + 1
		hasCuts := len(step.Cuts) > 0
		step.Moves = moves(c.player.Stage, nextValue, hasCuts)
	}
	return step, nil
}

// stepNow returns a Step with the given events, and with the present state of the cluster.
func (c *Camera) stepNow(command string, events []play.Event) Step {
	step := newStep(command, events)
	if c.player.Stage == nil {
		return step
	}
	step.fillState(c.player.Stage)
	if c.judgesClients {
		step.Clients = c.player.Stage.JudgedClients()
	}
	step.Why = c.witness.WhyWaiting(step.Servers, events)
	return step
}

// settleInWaves executes a settle command, and records its waves (see Step.Waves).
func (c *Camera) settleInWaves(command string) (output string, waves []Step) {
	const maxWaves = 8 // Faulty servers may never stop sending.
	stage := c.player.Stage
	wave, firstEvent := slices.Clone(stage.InFlight()), 0
	stage.Arriving = func(m *sim.Message) {
		if !slices.Contains(wave, m) && len(waves) < maxWaves {
			waves = append(waves, c.stepNow(command, c.events[firstEvent:]))
			wave, firstEvent = slices.Clone(stage.InFlight()), len(c.events)
		}
	}
	defer func() { stage.Arriving = nil }()
	output = c.player.Do(command)
	return output, waves
}

// noteWrite records the KEY=VALUE of a set command. It ignores a retry, so that the next write that the
// web UI offers skips no value.
func (c *Camera) noteWrite(command string) {
	words := strings.Fields(command)
	k := slices.IndexFunc(words, func(word string) bool { return strings.Contains(word, "=") })
	if k >= 0 && !slices.Contains(c.writes, words[k]) {
		c.writes = append(c.writes, words[k])
	}
}

func commandName(command string) string {
	name, _, _ := strings.Cut(command, " ")
	return name
}

// ticksOf returns 7 for the command "run 7", and 0 for anything but a valid run command.
func ticksOf(command string) int {
	digits, isRun := strings.CutPrefix(command, "run ")
	ticks, err := strconv.Atoi(digits)
	if !isRun || err != nil || ticks < 0 || ticks > play.MaxNumber {
		return 0
	}
	return ticks
}

// passTicks lets time pass. It forgets the events of each tick in which only messages moved, so that the
// heartbeats of an idle cluster do not pile up in the film.
func (c *Camera) passTicks(ticks int) {
	isDecision := func(e play.Event) bool { return e.ID == 0 } // Only the events of messages have an ID.
	for range ticks {
		if c.checkInFlight() != nil {
			return // The caller reports the error.
		}
		before := len(c.events)
		c.player.Stage.Run(1)
		if !slices.ContainsFunc(c.events[before:], isDecision) {
			c.events = c.events[:before]
		}
	}
}

// watch records an event.
func (c *Camera) watch(e sim.StageEvent) {
	c.events = append(c.events, c.witness.Observe(c.player.Stage, e))
}
