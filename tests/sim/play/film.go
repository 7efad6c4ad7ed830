package play

import (
	"slices"
	"strconv"
	"strings"

	"dbdb/tests/sim"
)

// This file records a script's run as a Film, which the web UI in tests/study/playground receives as JSON.

// Film is the record of a script's run, with one Step for each command that was executed.
type Film struct {
	Steps  []Step   `json:"steps"`
	Broken *Verdict `json:"broken"`        // nil unless a step failed a check
	End    string   `json:"end,omitempty"` // the narration after the last command
}

// Verdict describes a failed check.
type Verdict struct {
	Promise string `json:"promise"`
	Detail  string `json:"detail"`
	// Step is the index of the step that failed the check, if the film plays on. Any other film ends with that step.
	Step int `json:"step,omitempty"`
}

// Step holds a command, the events that it caused, and the state of the cluster afterwards.
type Step struct {
	Command   string            `json:"cmd"`
	Narration                   // from the comments above the command
	Quiet     bool              `json:"quiet,omitempty"`  // whether the web UI skips the step, because it is only setup
	Answer    string            `json:"answer,omitempty"` // why the command had no effect, or ""
	Clock     int               `json:"clock"`            // the ticks of all run commands so far
	Idle      bool              `json:"idle,omitempty"`   // whether time passed without a decision by any server
	Events    []Event           `json:"events"`
	Servers   []sim.ServerState `json:"servers"`
	Clients   []sim.ClientState `json:"clients"`
	Headline  []string          `json:"headline"` // whether the cluster can commit, and why (see headline.go)
	Way       []Message         `json:"way"`      // the messages in flight
	Cuts      [][2]int          `json:"cuts"`     // the blocked links, each as sender and receiver
	Why       []string          `json:"why"`      // why servers rejected a request or are waiting (see why.go)
	Moves     []Move            `json:"moves"`
}

// Event is the JSON form of a sim.StageEvent, which documents the fields.
type Event struct {
	Kind   string `json:"k"`
	At     int    `json:"at,omitempty"`
	Peer   int    `json:"to,omitempty"`
	ID     int    `json:"id,omitempty"`    // the ID of the message
	About  int    `json:"about,omitempty"` // the ID of the request, if the message is a reply
	Label  string `json:"label,omitempty"`
	Text   string `json:"text"`
	Rule   string `json:"rule,omitempty"`
	State  string `json:"state,omitempty"`
	Term   int    `json:"term,omitempty"`
	Index  int    `json:"index,omitempty"`
	Source string `json:"src,omitempty"`

	Response *sim.Response `json:"response,omitempty"`
	Account  string        `json:"account,omitempty"` // what the server did and why, if it made a decision (see witness.go)
}

// Message is a message in flight.
type Message struct {
	ID     int         `json:"id"`
	From   int         `json:"from"`
	To     int         `json:"to"`
	Label  string      `json:"label"`
	Text   string      `json:"text"`
	Term   int         `json:"term,omitempty"`
	Which  string      `json:"which"` // the filters that select only this message in a command
	Fields []sim.Field `json:"fields"`
	// IsStale is set if the receiver is already in a later term than the message.
	IsStale bool `json:"stale,omitempty"`
	// Travel is the share of its way that the message has covered, now and after the next tick.
	Travel [2]float64 `json:"travel"`
}

// Camera runs scripts and records their films. It keeps the cluster of the previous script, so if a
// script extends the previous script, only the new commands run. A breakpoint in the Raft code is
// then hit only by the new commands. A script also extends the previous script if it prolongs an idle last
// step, as from "run 7" to "run 8". So idle ticks need no steps of their own.
type Camera struct {
	PromisesOnly bool // see Player.PromisesOnly

	judgesClients bool // whether the steps mark the clients that got a wrong result
	uncheckedFrom int  // the index of the first step that runs without checks, or 0 if all steps are checked

	player  Player
	witness witness
	steps   []Step   // the steps that the player has executed, without their narration
	events  []Event  // the events of the command that is running
	why     []string // the explanations for the command that is running
	writes  []string // the distinct writes in this cluster, such as x=1
}

// Film runs a script until it ends or a check fails. The text may be a file of tests/scripts, or just
// one command per line.
func (c *Camera) Film(text string) *Film { return c.Serve(Request{Script: text}) }

// Request asks for a script's film without the steps before the index First, which the web UI already has.
type Request struct {
	Script string
	First  int
	IsLogs bool // whether Script holds a student's typed logs instead, which package typedlogs answers
	// PlaysOn asks for the whole film of the method PlayOn instead.
	PlaysOn bool
}

// PlayOn is like Film, but continues after the first failed check, and judges only the clients' results from then on.
// A failed check leaves its server in the middle of a step. So PlayOn runs the script again, and stops the checks
// just before that step.
func (c *Camera) PlayOn(script string) *Film {
	record := func(uncheckedFrom int) *Film {
		camera := &Camera{PromisesOnly: c.PromisesOnly, judgesClients: true, uncheckedFrom: uncheckedFrom}
		defer camera.Close()
		return camera.Film(script)
	}
	checked := record(0)
	if checked.Broken == nil {
		return checked
	}
	violation := checked.Broken
	violation.Step = len(checked.Steps) - 1
	film := record(violation.Step)
	if film.Broken == nil { // Otherwise the film could not play on, for example because a server has panicked.
		film.Broken = violation
		film.preferHarm()
	}
	return film
}

const noStaleRead = "No stale read"

// guarantees are the checks of what Raft promises. Any other check only restates a rule.
var guarantees = []string{
	"Election Safety", "Leader Append-Only", "Log Matching", "Leader Completeness", "State Machine Safety",
	noStaleRead, "A write of a session takes effect once",
}

// preferHarm replaces a verdict that names no guarantee with the first wrong read, if there is one.
func (f *Film) preferHarm() {
	if slices.Contains(guarantees, f.Broken.Promise) {
		return
	}
	for k, step := range f.Steps {
		for _, client := range step.Clients {
			if client.Harm == sim.WrongRead {
				f.Broken = &Verdict{Promise: noStaleRead, Detail: client.Request + " gets a wrong result", Step: k}
				return
			}
		}
	}
}

// Serve is like Film, but returns only the requested steps.
func (c *Camera) Serve(r Request) *Film {
	if r.PlaysOn {
		return c.PlayOn(r.Script)
	}
	scenes, end := parseScenes(r.Script)
	if !c.isExtendedBy(scenes) {
		c.Close()
		c.steps, c.writes = nil, nil
		c.player = Player{Watch: c.watch, PromisesOnly: c.PromisesOnly}
	}
	f := &Film{Steps: []Step{}}
	for k, scene := range scenes {
		if k == len(c.steps) {
			if k > 0 && c.isOver() {
				break
			}
			if k > 0 && k == c.uncheckedFrom {
				c.player.Stage.StopChecks()
			}
			c.steps = append(c.steps, c.play(scene.command, 0))
		} else if c.steps[k].Command != scene.command {
			c.steps[k] = c.play(scene.command, ticksOf(c.steps[k].Command))
		}
		step := c.steps[k]
		step.Narration = narrate(scene.comments)
		step.Quiet = scene.quiet && len(scene.comments) == 0 // A step with a text of its own is more than setup.
		f.Steps = append(f.Steps, step)
	}
	if len(f.Steps) == len(scenes) {
		f.End = narrate(end).Note
	}
	if c.player.failed() {
		failure := c.player.Stage.Failure()
		f.Broken = &Verdict{Promise: failure.Check, Detail: firstLine(failure.Detail)}
	}
	f.Steps = f.Steps[min(max(r.First, 0), len(f.Steps)):]
	return f
}

// isExtendedBy reports whether scenes begins with all the commands that have already run.
func (c *Camera) isExtendedBy(scenes []scene) bool {
	if len(c.steps) == 0 || len(scenes) < len(c.steps) {
		return false
	}
	for k, step := range c.steps {
		isProlonged := k == len(c.steps)-1 && step.Idle && ticksOf(scenes[k].command) > ticksOf(step.Command)
		if step.Command != scenes[k].command && !isProlonged {
			return false
		}
	}
	return true
}

// isOver reports whether the script must stop, because its first command created no cluster or a
// check has failed.
func (c *Camera) isOver() bool { return c.player.Stage == nil || c.player.failed() }

// Close releases the goroutines of the current cluster.
func (c *Camera) Close() { c.player.end(false) }

// play executes a command and returns its Step. The Step's own lists are never nil, so that JSON
// encodes them as arrays. If the command is run, ticksDone of its ticks have already passed.
func (c *Camera) play(command string, ticksDone int) Step {
	c.events, c.why = []Event{}, []string{}
	output := ""
	isRun := ticksOf(command) > 0 && c.player.Stage != nil
	if isRun {
		c.run(ticksOf(command) - ticksDone)
	} else {
		output = c.player.Do(command)
	}
	switch commandName(command) {
	case "set":
		c.noteWrite(command)
	case "cluster":
		c.writes = nil
	}
	step := Step{Command: command, Events: c.events, Servers: []sim.ServerState{}, Way: []Message{}, Cuts: [][2]int{}, Moves: []Move{}}
	step.Idle = isRun && len(c.events) == 0
	if HadNoEffect(output) {
		step.Answer = strings.TrimSpace(strings.TrimPrefix(output, mistake))
	}
	if c.player.Stage != nil {
		step.describe(c.player.Stage)
		if c.judgesClients {
			step.Clients = c.player.Stage.JudgedClients()
		}
		c.why = append(c.why, c.witness.whyWaiting(step.Servers, c.events)...)
	}
	step.Why = c.why
	if !c.isOver() {
		step.Moves = moves(c.player.Stage, len(c.writes)+1, len(step.Cuts) > 0)
	}
	return step
}

// noteWrite ignores a retry, so that the next write that the page offers skips no value.
func (c *Camera) noteWrite(command string) {
	words := strings.Fields(command)
	k := slices.IndexFunc(words, func(word string) bool { return strings.Contains(word, "=") })
	if k >= 0 && !slices.Contains(c.writes, words[k]) {
		c.writes = append(c.writes, words[k])
	}
}

// ticksOf returns 7 for the command "run 7", and 0 for any command that is no valid run.
func ticksOf(command string) int {
	digits, isRun := strings.CutPrefix(command, "run ")
	ticks, err := strconv.Atoi(digits)
	if !isRun || err != nil || ticks < 0 || ticks > maxNumber {
		return 0
	}
	return ticks
}

// run lets ticks pass. It forgets the events of each tick in which only messages moved.
func (c *Camera) run(ticks int) {
	isDecision := func(e Event) bool { return e.ID == 0 }
	for range ticks {
		before := len(c.events)
		c.player.Stage.Run(1)
		if !slices.ContainsFunc(c.events[before:], isDecision) {
			c.events = c.events[:before]
		}
	}
}

// describe fills in the messages in flight, the state of each server and client, the cuts and the headline.
func (step *Step) describe(s *sim.Stage) {
	step.Clock = s.Clock()
	for _, m := range s.InFlight() {
		age := float64(s.Age(m))
		which := m.Among(s.InFlight()).String()
		step.Way = append(step.Way, Message{
			ID: m.ID, From: m.From, To: m.To, Label: m.Label, Text: m.Text, Term: int(m.Term), Which: which,
			Fields:  s.Fields(m),
			IsStale: m.Term > 0 && m.Term < s.State(m.To).Term,
			Travel:  [2]float64{age / sim.TravelTicks, (age + 1) / sim.TravelTicks},
		})
	}
	for from := 1; from <= s.Servers(); from++ {
		step.Servers = append(step.Servers, s.State(from))
		for to := 1; to <= s.Servers(); to++ {
			if s.IsCut(from, to) {
				step.Cuts = append(step.Cuts, [2]int{from, to})
			}
		}
	}
	step.Clients = s.Clients()
	step.Headline = headline(step.Servers, step.Cuts)
}

// watch records an event. It explains a rejection at once, because the server's state may change
// again before the command ends.
func (c *Camera) watch(e sim.StageEvent) {
	c.events = append(c.events, c.witness.see(c.player.Stage, e))
	if !slices.Contains(rejections, e.Event.Rule) {
		return
	}
	why := c.witness.whyRejected(e.Event, c.player.Stage.State(e.At.Number))
	if why != "" && !slices.Contains(c.why, why) {
		c.why = append(c.why, why)
	}
}

func eventOf(e sim.StageEvent) Event {
	event := Event{Kind: string(e.Kind), At: e.At.Number, Peer: e.Peer.Number, ID: e.Message, About: e.Request, Label: e.Label, Text: e.Text}
	event.Term = int(e.Term)
	event.Response = e.Response
	if e.Kind == sim.Transition {
		event.Rule = string(e.Event.Rule)
		event.State = e.Event.State.String()
		event.Term = int(e.Event.Term)
		event.Index = int(e.Event.Index)
		event.Source = e.Source
	}
	return event
}
