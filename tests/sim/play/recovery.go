package play

import (
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// This file makes a failure visible that comes only in the recovery after a script.
//
// If no server can ever win an election, the script "cluster 3" already fails, and the shrinker removes all steps.
// A reader then sees nothing go wrong. With the steps "timeout n1" and "settle", the reader sees the votes refused.

// withFirstStepsOfRecovery appends what the recovery would try first, up to the first attempt that goes wrong, and
// reports whether one did. The script s must fail in its recovery. The result fails too.
func (s Script) withFirstStepsOfRecovery() (longer Script, goesWrong bool) {
	longer, goesWrong = s.withAttempts()
	if goesWrong && longer.Play(WithRecovery) != nil {
		return longer, true
	}
	return s, false
}

// withAttempts appends commands that end all faults, elect a leader, write and read. A follower then reads, and
// becomes the next leader. withAttempts stops after the first attempt that goes wrong, and reports whether one did.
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
	succeeds := func(request string) bool {
		do(request, "settle")
		clients := p.Stage.Clients()
		return !p.failed() && clients[len(clients)-1].Outcome == sim.Acknowledged
	}

	do(endOfFaults(p.Stage)...)
	// A server with an old log must lose its election, so each server gets a turn.
	for n := 1; n <= p.Stage.Servers() && !hasOneLeader() && !p.failed(); n++ {
		do("timeout "+serverName(n), "settle")
	}
	if p.failed() || !hasOneLeader() {
		return longer, true
	}
	leader := leaders(p.Stage)[0]
	if !succeeds("set "+serverName(leader)+" x=1") || !succeeds("get "+serverName(leader)+" x") {
		return longer, true
	}
	follower, found := upToDateFollower(p.Stage, leader)
	if !found {
		return longer, false
	}
	if !succeeds("get " + serverName(follower) + " x") {
		return longer, true
	}
	protectsLeader := strings.Contains(s[0], "pre-vote") || strings.Contains(s[0], "check-quorum")
	if protectsLeader {
		return longer, false
	}
	do("timeout "+serverName(follower), "settle")
	return longer, p.failed() || !p.Stage.Server(follower).Leads
}

// upToDateFollower returns a running voter whose log is as long as the leader's.
func upToDateFollower(stage *sim.Stage, leader int) (follower int, found bool) {
	length := len(stage.State(leader).Log)
	for n := 1; n <= stage.Servers(); n++ {
		state := stage.State(n)
		if n != leader && stage.Server(n).Up && state.Voter && len(state.Log) == length {
			return n, true
		}
	}
	return 0, false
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
