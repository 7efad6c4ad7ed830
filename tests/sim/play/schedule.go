package play

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// This file generates random scripts, called schedules.

// Schedule generates and runs the random script of a seed, and then checks that the cluster recovers.
// without lists commands, and options of the command cluster, that the script should avoid.
func (p *Player) Schedule(seed uint64, without []string) (Script, *sim.Failure) {
	s := newSchedule(p, rand.New(rand.NewPCG(seed, 0)), without)
	failure := s.play()
	return s.script, failure
}

// random is the source of a schedule's choices: a seeded generator, or the input of a fuzzer.
type random interface{ IntN(n int) int }

// schedule generates a script while running it, so that it can choose each command from those that are
// possible in the current state.
//
// Each schedule uses a random subset of the commands, with its own random weights (swarm testing,
// Groce et al., ISSTA '12). If all commands were equally likely, servers would crash before any of
// them had won an election.
//
// A schedule runs in phases. In each phase, only a random group of servers exchanges messages and
// times out, and in some phases only election messages are delivered. Successive leaders thus append
// entries that reach few servers or none, which produces logs like those of Figures 7 and 8.
type schedule struct {
	*Player
	random
	without   []string // the commands and options to avoid
	script    Script   // the commands so far
	lastValue int      // the value in the most recently generated write

	// These fields are chosen once per schedule.
	weights     []weight
	totalWeight int
	window      int  // a message is chosen from this many of the oldest eligible messages
	newestFirst bool // whether the window holds the newest messages instead
	maxPhase    int  // the approximate limit on commands per phase; 0 means that phases restrict nothing

	// These fields describe the current phase.
	remaining int    // the number of commands left in the phase
	group     []bool // group[n-1] is set if server n takes part
	onlyVotes bool   // whether only RequestVote, PreVote and their replies are eligible
}

// weight is the relative probability of a command.
type weight struct {
	name  string
	share int
}

// optional lists the commands that only some schedules use. Here, share is the number of schedules
// out of 8 that use the command.
var optional = []weight{
	{"set", 6}, {"heartbeat", 5}, {"crash", 4}, {"lose", 3}, {"repeat", 4}, {"expire", 3},
	{"settle", 3}, {"cut", 2}, {"heal", 2}, {"tick", 3}, {"get", 4},
	{"add", 5}, {"remove", 5}, {"transfer", 3}, {"slow", 4},
}

// oneOf returns a random element of choices.
func oneOf[T any](r random, choices ...T) T { return choices[r.IntN(len(choices))] }

func newSchedule(p *Player, r random, without []string) *schedule {
	s := &schedule{Player: p, random: r, without: without}
	s.addWeight("deliver", oneOf(r, 8, 15, 30))
	s.addWeight("timeout", oneOf(r, 1, 2, 4))
	s.addWeight("start", 2)
	for _, k := range optional {
		if r.IntN(8) < k.share && s.allows(k.name) {
			s.addWeight(k.name, 1+r.IntN(4))
			if k.name == "slow" {
				s.addWeight("sync", 2)
				s.addWeight("fast", 1)
			}
		}
	}
	s.newestFirst = r.IntN(2) == 0
	s.window = oneOf(r, 1, 3, 5, 20, 1000)
	s.maxPhase = oneOf(r, 0, 10, 20, 40, 80)
	s.do(s.cluster())
	return s
}

// cluster returns the script's first command, with a random size and random options.
func (s *schedule) cluster() string {
	voters := oneOf(s, 1, 2, 3, 3, 3, 4, 5, 5)
	spares := oneOf(s, 0, 1, 1, 2)
	if !s.allows("spares") {
		spares = 0
	}
	inflight := oneOf(s, 1, 2, 4, 16)
	batch := oneOf(s, 1, 1<<20)
	line := fmt.Sprintf("%s inflight=%d batch=%d", clusterSize{voters, spares}.join(nil), inflight, batch)
	if s.IntN(4) == 0 && s.allows("pre-vote") {
		line += " pre-vote"
	}
	if s.IntN(4) == 0 && s.allows("check-quorum") {
		line += " check-quorum"
	}
	if s.IntN(2) == 0 && s.allows("compacting") {
		var names []string
		for n := 1; n <= voters+spares; n++ {
			if s.IntN(2) == 0 {
				names = append(names, fmt.Sprintf("n%d", n))
			}
		}
		if len(names) > 0 {
			line += " chunk=64 compacting=(" + strings.Join(names, ", ") + ")"
		}
	}
	return line
}

func (s *schedule) allows(word string) bool { return !slices.Contains(s.without, word) }

func (s *schedule) addWeight(name string, share int) {
	s.weights = append(s.weights, weight{name, share})
	s.totalWeight += share
}

// play generates and runs the commands, and then checks that the cluster recovers.
func (s *schedule) play() *sim.Failure {
	length := s.IntN(256) * (1 + s.IntN(3))
	for range length {
		s.remaining--
		if s.remaining < 0 {
			s.beginPhase()
		}
		s.do(s.nextCommand())
		if s.failed() || s.isOutOfChoices() {
			break
		}
	}
	return s.end(true)
}

// isOutOfChoices reports whether the choices come from a fuzzer's input, and that input is used up.
func (s *schedule) isOutOfChoices() bool {
	input, isFinite := s.random.(interface{ isExhausted() bool })
	return isFinite && input.isExhausted()
}

// do appends a command to the script and executes it. A command without effect is a bug in the generator.
func (s *schedule) do(line string) {
	s.script = append(s.script, line)
	output := s.Do(line)
	if HadNoEffect(output) {
		panic(line + ": " + output)
	}
}

// beginPhase chooses the next phase's length and group, and may fire an election timer in the group.
func (s *schedule) beginPhase() {
	s.remaining = 2 + s.IntN(max(10, s.maxPhase))
	s.onlyVotes = s.maxPhase > 0 && s.IntN(3) == 0
	s.group = make([]bool, s.Stage.Servers())
	all := s.maxPhase == 0 || s.IntN(4) == 0
	for k := range s.group {
		s.group[k] = all || s.IntN(2) == 0
	}
	if line := s.command("timeout"); line != "" && s.IntN(2) == 0 {
		s.do(line)
	}
}

// nextCommand returns a random command that is possible in the current state. After ten failed
// attempts, it falls back to commands that are valid in every state.
func (s *schedule) nextCommand() string {
	for range 10 {
		line := s.command(s.weightedName())
		if line != "" {
			return line
		}
	}
	fallbacks := []string{"timeout n%d", "heartbeat n%d", "tick n%d 5"}
	if s.allows("start") {
		fallbacks = append(fallbacks, "start n%d")
	}
	return s.server(oneOf(s, fallbacks...), func(n sim.Server) bool { return !n.Wiped })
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

// command returns a command with the given name and random arguments, or "" if it finds none that is
// possible in the current state.
func (s *schedule) command(name string) string {
	up := func(n sim.Server) bool { return n.Up }
	leads := func(n sim.Server) bool { return n.Leads }
	switch name {
	case "deliver", "repeat", "lose":
		return s.message(name)
	case "expire":
		if calls := s.Stage.Unanswered(); len(calls) > 0 {
			return "expire " + calls[0].Among(calls).String()
		}
		return ""
	case "timeout":
		return s.server("timeout n%d", func(n sim.Server) bool { return n.Up && !n.Leads && s.group[n.Number-1] })
	case "heartbeat":
		return s.server("heartbeat n%d", leads)
	case "start":
		return s.server("start n%d", func(n sim.Server) bool { return !n.Up && !n.Wiped })
	case "tick":
		return s.server("tick n%d 5", up)
	case "set":
		// Every write has a unique value, so that the checks can tell which write a read has seen.
		s.lastValue++
		return s.server(fmt.Sprintf("set n%%d x=%d", s.lastValue), func(n sim.Server) bool { return n.Up && (n.Leads || s.IntN(4) == 0) })
	case "get":
		return s.server("get n%d x", up)
	case "crash":
		return s.server(oneOf(s, "crash n%d", "crash n%d keeping"), up)
	case "slow":
		return s.server("slow n%d", up)
	case "sync", "fast":
		return s.server(name+" n%d", func(n sim.Server) bool { return n.Up && n.Slow })
	case "cut":
		from := 1 + s.IntN(s.Stage.Servers())
		to := 1 + s.IntN(s.Stage.Servers())
		if from != to {
			return fmt.Sprintf(oneOf(s, "cut n%d n%d", "cut n%d->n%d"), from, to)
		}
		return ""
	case "add", "remove", "transfer":
		return s.operatorRequest(name)
	}
	return name // The commands heal and settle take no arguments.
}

// server picks a random eligible server and puts its number into format. It returns "" if no server is
// eligible.
func (s *schedule) server(format string, isEligible func(n sim.Server) bool) string {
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

// operatorRequest returns an add, remove or transfer command that is sent to a leader, or "" if none is
// possible. It never removes the last member.
func (s *schedule) operatorRequest(name string) string {
	members := 0
	for n := 1; n <= s.Stage.Servers(); n++ {
		if s.Stage.Server(n).Wanted {
			members++
		}
	}
	at := s.server("at n%d", func(n sim.Server) bool { return n.Leads })
	if at == "" {
		return ""
	}
	var request string
	switch name {
	case "add":
		request = s.server("add n%d ", func(n sim.Server) bool { return !n.Wanted && !n.Wiped })
	case "remove":
		request = s.server("remove n%d ", func(n sim.Server) bool { return n.Wanted && members > 1 })
	case "transfer":
		request = s.server("transfer to n%d ", func(n sim.Server) bool { return !n.Wiped && fmt.Sprintf("at n%d", n.Number) != at })
	}
	if request == "" {
		return ""
	}
	return request + at
}

// message returns a command with the given name for a random message that the current phase allows, or
// "" if there is no such message.
func (s *schedule) message(name string) string {
	all := s.Stage.InFlight()
	var candidates []*sim.Message
	for k := range all {
		m := all[k]
		if s.newestFirst {
			m = all[len(all)-1-k]
		}
		isVote := strings.HasPrefix(m.Label, "RequestVote") || strings.HasPrefix(m.Label, "PreVote")
		if s.group[m.From-1] && s.group[m.To-1] && (!s.onlyVotes || isVote) {
			candidates = append(candidates, m)
			if len(candidates) == s.window {
				break
			}
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	chosen := oneOf(s, candidates...)
	return name + " " + chosen.Among(all).String()
}
