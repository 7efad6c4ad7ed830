package play

import (
	"slices"

	"dbdb/tests/sim"
)

// This file makes a failure visible that comes only in the recovery after a script.
//
// If no server can ever win an election, the script "cluster 3" already fails, and the shrinker removes all steps.
// A reader then sees nothing go wrong. With the steps "timeout n1" and "settle", the reader sees the votes refused.

// withFirstStepsOfRecovery appends what the recovery would try first, up to the first attempt that goes wrong. The
// script s must fail in its recovery. The result fails too, and has at least one step.
func (s Script) withFirstStepsOfRecovery() Script {
	longer, goesWrong := s.withAttempts()
	if goesWrong && longer.Play(WithRecovery) != nil {
		return longer
	}
	if s.steps() > 0 {
		return s
	}
	// Every attempt works if a command starts it, so the failure needs the servers' own timers. The last of these
	// commands changes nothing.
	for _, command := range []string{"run 40", "run 10", "settle"} {
		longer = slices.Concat(s, Script{command})
		if longer.Play(WithRecovery) != nil {
			break
		}
	}
	return longer
}

// withAttempts appends commands that end all faults, elect a leader, write and read. It stops after the first of
// those attempts that goes wrong, and reports whether one did.
func (s Script) withAttempts() (longer Script, goesWrong bool) {
	p := &Player{}
	defer p.end(WithoutRecovery)
	p.play(s)
	longer = slices.Clone(s)
	do := func(commands ...string) {
		longer = append(longer, commands...)
		p.play(commands)
	}
	hasOneLeader := func() bool { return len(leaders(p.Stage)) == 1 }

	do(endOfFaults(p.Stage)...)
	// A server with an old log must lose its election, so each server gets a turn.
	for n := 1; n <= p.Stage.Servers() && !hasOneLeader() && !p.failed(); n++ {
		do("timeout "+serverName(n), "settle")
	}
	if p.failed() || !hasOneLeader() {
		return longer, true
	}
	leader := serverName(leaders(p.Stage)[0])
	for _, request := range []string{"set " + leader + " x=1", "get " + leader + " x"} {
		do(request, "settle")
		clients := p.Stage.Clients()
		if p.failed() || clients[len(clients)-1].Outcome != sim.Acknowledged {
			return longer, true
		}
	}
	return longer, false
}

// endOfFaults returns the commands that restore the links, the disks and the servers, and deliver what is in flight.
func endOfFaults(stage *sim.Stage) (commands Script) {
	hasCut := false
	for n := 1; n <= stage.Servers(); n++ {
		server := stage.Server(n)
		if server.Slow {
			commands = append(commands, "fast "+serverName(n))
		}
		if !server.Up && !server.Wiped {
			commands = append(commands, "start "+serverName(n)+" noticed")
		}
		for m := 1; m <= stage.Servers(); m++ {
			hasCut = hasCut || stage.IsCut(n, m)
		}
	}
	if hasCut {
		commands = append(commands, "reconnect")
	}
	if len(commands) > 0 || len(stage.InFlight()) > 0 {
		commands = append(commands, "settle")
	}
	return commands
}

// leaders returns the numbers of the servers that act as a leader, in any term.
func leaders(s *sim.Stage) (numbers []int) {
	for n := 1; n <= s.Servers(); n++ {
		if s.Server(n).Leads {
			numbers = append(numbers, n)
		}
	}
	return numbers
}
