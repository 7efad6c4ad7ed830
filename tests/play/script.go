// Package play runs Raft scenarios. A Script has one command per line; tests/scripts shows what each
// does. The servers run on a sim.Stage, where nothing happens without a command.
//
// A script that fails a check can be shrunk to a short one, and drawn as a diagram. Recordings of
// package sim and random schedules are scripts too:
//
//	go test ./tests/play -run TestSchedules -seeds=10000              random scripts
//	go test ./tests/play -run TestRecordings -from=8412 -seeds=1      a failing seed of tests/sim, shrunk
package play

import (
	"fmt"
	"strings"

	"dbdb/tests/sim"

	"github.com/cockroachdb/datadriven"
)

// Script is a list of commands. The first is cluster. A command that cannot be carried out has no
// effect, so that what is left of a shortened script is a script.
type Script []string

// ParseScript reads the commands of a file of tests/scripts, without the output, the word quietly and
// the commands that only show something.
func ParseScript(text string) Script {
	var s Script
	scenes, _ := parseScenes(text)
	for _, scene := range scenes {
		s = append(s, scene.command)
	}
	return s
}

// String is the script as a file for tests/scripts, without output.
func (s Script) String() string {
	var b strings.Builder
	for _, line := range s {
		fmt.Fprintf(&b, "%s\n----\n\n", line)
	}
	return b.String()
}

// Play plays a script until its end or until a check fails. With recover, all faults then end, and
// the cluster must recover.
func (s Script) Play(recover bool) *sim.Failure {
	p := &Player{}
	p.play(s)
	return p.end(recover)
}

// Player plays a script, a command at a time.
type Player struct {
	Stage *sim.Stage // nil before the command cluster
	// PromisesOnly lets a play go on until it breaks what the paper's Figure 3 or a client was
	// promised, and not only a rule inside a server.
	PromisesOnly bool

	Tell  func(line string)
	Watch func(sim.StageEvent)
	Step  func(line string) // called before each command
}

func (p *Player) play(s Script) {
	for _, line := range s {
		if p.failed() {
			break
		}
		p.Do(line)
	}
}

func (p *Player) failed() bool { return p.Stage != nil && p.Stage.Failure() != nil }

// end ends a play.
func (p *Player) end(recover bool) *sim.Failure {
	switch {
	case p.Stage == nil:
		return nil
	case recover && !p.failed():
		return p.Stage.Finish()
	}
	p.Stage.Abandon()
	return p.Stage.Failure()
}

// Do carries out a command. It returns the output of a query, or what is wrong with the command.
func (p *Player) Do(line string) string {
	if p.Step != nil {
		p.Step(line)
	}
	name, args, err := datadriven.ParseLine(line)
	if err != nil {
		return mistake + err.Error()
	}
	return p.Command(name, args)
}

const (
	noCluster     = "a script begins with the command cluster"
	mistake       = "error: "
	noSuchMessage = "there is no such message\n"
)

// HadNoEffect reports whether a command had no effect: it is wrong, or there is no such message.
func HadNoEffect(output string) bool {
	return strings.HasPrefix(output, mistake) || strings.Contains(output, noSuchMessage)
}

// Command is Do for a parsed line.
func (p *Player) Command(name string, args []datadriven.CmdArg) (output string) {
	defer func() {
		switch caught := recover().(type) {
		case nil:
		case usageError:
			output = mistake + string(caught)
		default:
			panic(caught)
		}
	}()
	c := command{name: name, args: args}
	if name == "cluster" {
		o := c.options()
		o.Tell, o.Watch, o.PromisesOnly = p.Tell, p.Watch, p.PromisesOnly
		p.Stage = sim.NewStage(o)
		return p.Stage.Logs()
	}
	if p.Stage == nil {
		misuse(noCluster)
	}
	c.servers = p.Stage.Servers()
	return p.command(c)
}

func commandName(line string) string {
	name, _, _ := strings.Cut(line, " ")
	return name
}
