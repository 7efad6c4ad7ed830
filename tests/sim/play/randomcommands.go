package play

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"dbdb/tests/sim"
)

// This file chooses the single commands of a schedule, which is a random script (schedule.go). A schedule runs
// while it is generated, so each command can be chosen to fit the cluster's current state.
//
// A schedule has phases. In each phase, only a random group of servers times out and exchanges messages.

// nextCommand returns a random command that is possible in the current state. If it finds none with the
// schedule's weights, it falls back to commands that are valid in every state.
func (s *schedule) nextCommand() string {
	const attempts = 10
	for range attempts {
		line := s.randomCommand(s.weightedName())
		if line != "" {
			return line
		}
	}
	fallbacks := []string{"timeout n%d", "heartbeat n%d", "tick n%d 5"}
	if s.allows("start") {
		fallbacks = append(fallbacks, "start n%d")
	}
	format := oneOf(s, fallbacks...)
	return s.atRandomServer(format, func(n sim.Server) bool { return !n.Wiped })
}

// weightedName returns the name of a random command, with probabilities according to s.weights.
func (s *schedule) weightedName() string {
	k := s.IntN(s.totalWeight)
	for _, w := range s.weights {
		if k < w.share {
			return w.name
		}
		k -= w.share
	}
	panic("the weights do not add up to totalWeight")
}

// randomCommand returns a command with the given name and random arguments, or "" if it finds none that is
// possible in the current state.
func (s *schedule) randomCommand(name string) string {
	isUp := func(n sim.Server) bool { return n.Up }
	switch name {
	case "deliver", "repeat", "lose":
		return s.messageCommand(name)
	case "expire":
		return s.expireOldest()
	case "timeout":
		mayTimeOut := func(n sim.Server) bool { return n.Up && !n.Leads && s.isInGroup(n.Number) }
		return s.atRandomServer("timeout n%d", mayTimeOut)
	case "heartbeat":
		return s.atRandomServer("heartbeat n%d", func(n sim.Server) bool { return n.Leads })
	case "start":
		return s.atRandomServer("start n%d", func(n sim.Server) bool { return !n.Up && !n.Wiped })
	case "tick":
		return s.atRandomServer("tick n%d 5", isUp)
	case "set":
		return s.randomWrite()
	case "get":
		return s.atRandomServer("get n%d x", isUp)
	case "crash":
		format := oneOf(s, "crash n%d", "crash n%d keeping") // The second form keeps the unsynced writes.
		return s.atRandomServer(format, isUp)
	case "slow":
		return s.atRandomServer("slow n%d", isUp)
	case "sync", "fast":
		return s.atRandomServer(name+" n%d", func(n sim.Server) bool { return n.Up && n.Slow })
	case "cut":
		return s.randomCut()
	case "add", "remove", "transfer":
		return s.operatorRequest(name)
	}
	return name // The commands heal and settle take no arguments.
}

// isInGroup reports whether a server takes part in the current phase.
func (s *schedule) isInGroup(server int) bool { return s.group[server-1] }

// atRandomServer puts the number of an eligible server into format. It takes the first such server from a
// random starting point on, and returns "" if no server is eligible.
func (s *schedule) atRandomServer(format string, isEligible func(n sim.Server) bool) string {
	count := s.Stage.Servers()
	offset := s.IntN(count)
	for k := range count {
		n := s.Stage.Server(1 + (offset+k)%count)
		if isEligible(n) {
			return fmt.Sprintf(format, n.Number)
		}
	}
	return ""
}

// randomWrite returns a set command, preferably for a leader. Every write has a unique value, so that the checks
// can tell which write a read has seen.
func (s *schedule) randomWrite() string {
	s.lastValue++
	format := "set n%d x=" + strconv.Itoa(s.lastValue)
	const nonLeaderOdds = 4 // A server that does not lead is eligible once in this many tries.
	isEligible := func(n sim.Server) bool { return n.Up && (n.Leads || s.oneIn(nonLeaderOdds)) }
	return s.atRandomServer(format, isEligible)
}

// randomCut cuts a link in one or both directions. It returns "" if it draws the same server twice.
func (s *schedule) randomCut() string {
	from := 1 + s.IntN(s.Stage.Servers())
	to := 1 + s.IntN(s.Stage.Servers())
	if from == to {
		return ""
	}
	format := oneOf(s, "cut n%d n%d", "cut n%d->n%d")
	return fmt.Sprintf(format, from, to)
}

// expireOldest makes the oldest unanswered request time out. It returns "" if there is no such request.
func (s *schedule) expireOldest() string {
	requests := s.Stage.Unanswered()
	if len(requests) == 0 {
		return ""
	}
	oldest := requests[0]
	filters := oldest.Among(requests) // These filters select no other request.
	return "expire " + filters.String()
}

// operatorRequest returns an add, remove or transfer command that is sent to a leader, or "" if none is
// possible. It never removes the last member.
func (s *schedule) operatorRequest(name string) string {
	leader := s.atRandomServer("n%d", func(n sim.Server) bool { return n.Leads })
	if leader == "" {
		return ""
	}
	// A server is Wanted if the operator means it to be a member.
	members := 0
	for n := 1; n <= s.Stage.Servers(); n++ {
		if s.Stage.Server(n).Wanted {
			members++
		}
	}
	var request string
	switch name {
	case "add":
		request = s.atRandomServer("add n%d", func(n sim.Server) bool { return !n.Wanted && !n.Wiped })
	case "remove":
		request = s.atRandomServer("remove n%d", func(n sim.Server) bool { return n.Wanted && members > 1 })
	case "transfer":
		isOther := func(n sim.Server) bool { return !n.Wiped && serverName(n.Number) != leader }
		request = s.atRandomServer("transfer to n%d", isOther)
	}
	if request == "" {
		return ""
	}
	return request + " at " + leader
}

// messageCommand returns a command with the given name for a random message that the current phase allows, or
// "" if there is no such message. It chooses among the oldest or the newest s.messageChoices messages.
func (s *schedule) messageCommand(name string) string {
	inFlight := s.Stage.InFlight()
	var candidates []*sim.Message
	for _, m := range inFlight {
		if s.phaseAllows(m) {
			candidates = append(candidates, m)
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	if s.newestFirst {
		slices.Reverse(candidates)
	}
	candidates = candidates[:min(s.messageChoices, len(candidates))]
	chosen := oneOf(s, candidates...)
	filters := chosen.Among(inFlight) // These filters select no other message.
	return name + " " + filters.String()
}

// phaseAllows reports whether a message stays within the phase's group, and is of a type that the phase permits.
func (s *schedule) phaseAllows(m *sim.Message) bool {
	isVote := strings.HasPrefix(m.Label, "RequestVote") || strings.HasPrefix(m.Label, "PreVote")
	if s.onlyVotes && !isVote {
		return false
	}
	return s.isInGroup(m.From) && s.isInGroup(m.To)
}
