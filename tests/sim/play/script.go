package play

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"dbdb/tests/sim"

	"github.com/cockroachdb/datadriven"
)

// This file defines Script, and the Player that executes a script's commands on a sim.Stage.

// Script is a list of commands, such as "cluster 3", "timeout n1" and "settle" (see commands.go). The first
// command must be "cluster". A command that cannot be executed has no effect, so a script remains valid when
// the shrinker removes other commands.
type Script []string

// ParseScript extracts the commands from a file in the format of tests/scripts. It omits comments,
// output, queries such as "status", and the word "quietly" (see scenes.go).
func ParseScript(text string) Script {
	var s Script
	scenes, _ := ParseScenes(text)
	for _, scene := range scenes {
		s = append(s, scene.Command)
	}
	return s
}

// String formats the script as a file for tests/scripts, with empty output.
func (s Script) String() string {
	var b strings.Builder
	for _, line := range s {
		fmt.Fprintf(&b, "%s\n----\n\n", line)
	}
	return b.String()
}

// These constants name the argument withRecovery. Recovery is a phase after a script's last command, in
// which all faults end, the servers run by themselves, and the cluster must become available again.
const (
	WithRecovery    = true
	WithoutRecovery = false
)

// Play runs a script until it ends or a check fails, and returns the failure, if any.
func (s Script) Play(withRecovery bool) *sim.Failure {
	p := &Player{}
	p.play(s)
	return p.end(withRecovery)
}

// Player executes a script, one command at a time.
type Player struct {
	Stage *sim.Stage // nil until the "cluster" command has run
	// PromisesOnly turns off the checks of rules inside a server. The script then continues until
	// it violates a property of the paper's Figure 3, or a guarantee to a client.
	PromisesOnly bool

	audits bool // see sim.StageOptions.Audit

	// The following callbacks are optional.
	Tell  func(line string)    // called with each event, as a line of a transcript
	Watch func(sim.StageEvent) // called with each event
	Step  func(line string)    // called by Do with each command, before the command runs
}

// play executes commands until the script ends or a check fails.
func (p *Player) play(s Script) {
	for _, line := range s {
		if p.failed() {
			break
		}
		p.Do(line)
	}
}

// failed reports whether a check has failed.
func (p *Player) failed() bool { return p.Stage != nil && p.Stage.Failure() != nil }

// end releases the Stage's goroutines, and returns the check that has failed, or nil. With recovery, it first
// checks that the cluster recovers, unless another check has already failed.
func (p *Player) end(withRecovery bool) *sim.Failure {
	switch {
	case p.Stage == nil:
		return nil
	case withRecovery && !p.failed():
		return p.Stage.Finish()
	}
	p.Stage.Abandon()
	return p.Stage.Failure()
}

// Do executes one line of a script. It returns the output of a query, the initial logs for the
// "cluster" command, or the reason why the command had no effect.
func (p *Player) Do(line string) string {
	if p.Step != nil {
		p.Step(line)
	}
	name, args, err := datadriven.ParseLine(line)
	if err != nil {
		return errorPrefix + err.Error()
	}
	return p.Command(name, args)
}

// These texts appear in the output of a command that had no effect.
const (
	noCluster     = "a script begins with the command cluster"
	errorPrefix   = "error: "
	noSuchMessage = "there is no such message\n"
)

// HadNoEffect reports whether a command's output says that the command was invalid or selected no
// message.
func HadNoEffect(output string) bool {
	return strings.HasPrefix(output, errorPrefix) || strings.Contains(output, noSuchMessage)
}

// WhyNoEffect returns the reason in the output of a command that had no effect, and otherwise "".
func WhyNoEffect(output string) string {
	if !HadNoEffect(output) {
		return ""
	}
	return strings.TrimSpace(strings.TrimPrefix(output, errorPrefix))
}

// Command is like Do, for a line that is already split into words. It parses all words before it acts,
// so an invalid command changes nothing.
func (p *Player) Command(name string, args []datadriven.CmdArg) (output string) {
	command, isKnown := commands[name]
	w := &words{unread: slices.Clone(args)}
	switch {
	case name == "cluster":
		command = syntax{clusterForm, p.parseCluster}
	case p.Stage == nil:
		return errorPrefix + noCluster
	case !isKnown:
		names := slices.Sorted(maps.Keys(commands))
		return fmt.Sprintf("%sno command %q; the commands are %s", errorPrefix, name, strings.Join(names, ", "))
	default:
		w.clusterSize = p.Stage.Servers()
	}
	// The parser panics with a usageError if the arguments are invalid (parse.go).
	defer func() {
		switch caught := recover().(type) {
		case nil: // The command was valid.
		case usageError:
			usage := strings.TrimSpace(name + " " + command.form)
			output = fmt.Sprintf("%s%s; usage: %s", errorPrefix, caught, usage)
		default:
			panic(caught)
		}
	}()
	do := command.parse(w)
	w.end()
	return do(p.Stage)
}

// parseCluster parses the "cluster" command, whose action replaces the Player's Stage.
func (p *Player) parseCluster(w *words) action {
	o := w.clusterOptions()
	o.Tell, o.Watch = p.Tell, p.Watch
	o.PromisesOnly = p.PromisesOnly
	o.Audit = p.audits
	return func(*sim.Stage) string {
		p.end(WithoutRecovery) // A script may start over with another cluster.
		p.Stage = sim.NewStage(o)
		return p.Stage.Logs()
	}
}

// startsWithCluster reports whether the script has the first command that every script needs.
func (s Script) startsWithCluster() bool { return len(s) > 0 && commandName(s[0]) == "cluster" }

// steps returns the number of commands, without the "cluster" command.
func (s Script) steps() int { return len(s) - 1 }

func commandName(line string) string {
	name, _, _ := strings.Cut(line, " ")
	return name
}
