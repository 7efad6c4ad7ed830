package filming

import (
	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
)

// This file defines Film, the record of a script's run that the web UI receives as JSON. A Camera
// (camera.go) records films. The JSON tags are the names that the web UI uses.

// Film is the record of a script's run, with one Step for each command that was executed.
type Film struct {
	Steps       []Step   `json:"steps"`
	Failure     *Verdict `json:"broken"`        // nil unless a step failed a check
	ClosingNote string   `json:"end,omitempty"` // the narration after the last command
	// Refusal names the limit that the script has exceeded (see limits.go). The film then has no steps.
	Refusal string `json:"refusal,omitempty"`
}

// Verdict describes a failed check.
type Verdict struct {
	Check  string `json:"promise"` // the name of the check, whether it tests a promise or a rule
	Detail string `json:"detail"`
	// Step is the index of the step that failed the check. Only Camera.PlayOn sets it, because any other film
	// ends with the failing step.
	Step int `json:"step,omitempty"`
}

// Step holds a command, the events that it caused, and the state of the cluster afterwards.
type Step struct {
	Command   string            `json:"cmd"`
	Narration                   // from the comments above the command
	Quiet     bool              `json:"quiet,omitempty"`  // whether the web UI skips the step, because it is only setup
	Error     string            `json:"answer,omitempty"` // why the command had no effect, or ""
	Clock     int               `json:"clock"`            // the ticks that "run" commands have let pass so far
	Idle      bool              `json:"idle,omitempty"`   // whether time passed without a decision by any server
	Events    []play.Event      `json:"events"`
	Servers   []sim.ServerState `json:"servers"`
	Clients   []sim.ClientState `json:"clients"`
	Headline  []string          `json:"headline"` // whether the cluster can commit, and why (see headline.go)
	InFlight  []Message         `json:"way"`
	Cuts      [][2]int          `json:"cuts"`          // the blocked links, each as sender and receiver
	Why       []play.Account    `json:"why,omitempty"` // what the servers are waiting for afterwards
	Moves     []Move            `json:"moves"`         // the commands that the user can choose next
	// Waves holds the moments within a "settle" command. A wave delivers the messages that were in flight when it
	// began. The last wave is left out, because it ends in the state of the Step itself. So are all after the eighth.
	Waves []Step `json:"waves,omitempty"`

	bytes int // the size of the step as JSON
}

// Message is a message in flight.
type Message struct {
	ID     int         `json:"id"`
	From   int         `json:"from"`
	To     int         `json:"to"`
	Label  string      `json:"label"`
	Text   string      `json:"text"`
	Term   int         `json:"term,omitempty"`
	Filter string      `json:"which"` // selects only this message in a command, as in "RequestVote n1->n2 term=2"
	Fields []sim.Field `json:"fields"`
	// IsStale is set if the receiver is already in a later term than the message.
	IsStale bool `json:"stale,omitempty"`
	// Travel is the fraction of its journey that the message has covered, at two times.
	Travel [2]float64 `json:"travel"`
}

// These constants are the indexes of Message.Travel.
const (
	travelNow = iota
	travelAfterNextTick
)

// newStep returns a Step in which Servers, InFlight, Cuts and Moves are empty rather than nil, so that JSON
// encodes them as [] rather than null.
func newStep(command string, events []play.Event) Step {
	return Step{
		Command:  command,
		Events:   events,
		Servers:  []sim.ServerState{},
		InFlight: []Message{},
		Cuts:     [][2]int{},
		Moves:    []Move{},
	}
}

// fillState sets the clock, the messages in flight, the state of each server and client, the cuts and the headline.
func (step *Step) fillState(s *sim.Stage) {
	step.Clock = s.Clock()
	for _, m := range s.InFlight() {
		step.InFlight = append(step.InFlight, messageOf(s, m))
	}
	for from := 1; from <= s.Servers(); from++ {
		step.Servers = append(step.Servers, s.State(from))
		for to := 1; to <= s.Servers(); to++ {
			if s.IsCut(from, to) {
				step.Cuts = append(step.Cuts, [2]int{from, to})
			}
		}
	}
	step.Clients = s.HarmedClients()
	step.Headline = headline(step.Servers, step.Cuts)
}

// messageOf returns the JSON form of a message in flight.
func messageOf(s *sim.Stage, m *sim.Message) Message {
	age := float64(s.Age(m))
	return Message{
		ID:      m.ID,
		From:    m.From,
		To:      m.To,
		Label:   m.Label,
		Text:    m.Text,
		Term:    int(m.Term),
		Filter:  m.Among(s.InFlight()).String(),
		Fields:  s.Fields(m),
		IsStale: m.Term > 0 && m.Term < s.State(m.To).Term,
		Travel: [2]float64{
			travelNow:           age / sim.TravelTicks,
			travelAfterNextTick: (age + 1) / sim.TravelTicks,
		},
	}
}
