package play

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// This file generates random scripts, called schedules. It chooses a schedule's cluster, its mix of commands
// and its phases. randomcommands.go chooses the single commands. The numbers in this file only make the
// schedules differ from each other. No check depends on their exact values.

// Schedule generates and runs the random script of a seed, and then checks that the cluster recovers.
// The script avoids the commands and cluster options in without, such as "crash" or "pre-vote".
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
	weights        []weight
	totalWeight    int
	messageChoices int  // a command picks its message among this many of the oldest messages
	newestFirst    bool // whether it picks among the newest messages instead
	maxPhaseLength int  // about how many commands a phase has at most, or unrestrictedPhases

	// These fields describe the current phase.
	leftInPhase int    // the number of commands until the next phase
	group       []bool // group[n-1] is set if server n takes part
	onlyVotes   bool   // whether only RequestVote, PreVote and their replies may be picked
}

// unrestrictedPhases is the maxPhaseLength of a schedule in which every phase allows all servers and messages.
const unrestrictedPhases = 0

// weight is the relative probability of a command within one schedule.
type weight struct {
	name  string
	share int
}

// optionalCommands lists the commands that only some schedules use.
var optionalCommands = []struct {
	name    string
	eighths int // how many schedules out of 8 use the command
}{
	{"set", 6}, {"heartbeat", 5}, {"crash", 4}, {"lose", 3}, {"repeat", 4}, {"expire", 3},
	{"settle", 3}, {"cut", 2}, {"heal", 2}, {"tick", 3}, {"get", 4},
	{"add", 5}, {"remove", 5}, {"transfer", 3}, {"slow", 4},
}

// oneIn returns true with a probability of 1/n.
func (s *schedule) oneIn(n int) bool { return s.IntN(n) == 0 }

// oneOf returns a random element of choices. A repeated element is more likely.
func oneOf[T any](r random, choices ...T) T { return choices[r.IntN(len(choices))] }

// newSchedule draws the settings that hold for the whole schedule, and starts its cluster.
func newSchedule(p *Player, r random, without []string) *schedule {
	s := &schedule{Player: p, random: r, without: without}
	// Every schedule has these three commands. Deliveries weigh most, because one election takes several.
	s.addWeight("deliver", oneOf(r, 8, 15, 30))
	s.addWeight("timeout", oneOf(r, 1, 2, 4))
	s.addWeight("start", 2)
	for _, command := range optionalCommands {
		isDrawn := r.IntN(8) < command.eighths
		if !isDrawn || !s.allows(command.name) {
			continue
		}
		s.addWeight(command.name, oneOf(r, 1, 2, 3, 4))
		if command.name == "slow" { // A slow disk makes no progress without these commands.
			s.addWeight("sync", 2)
			s.addWeight("fast", 1)
		}
	}
	s.newestFirst = s.oneIn(2)
	s.messageChoices = oneOf(r, 1, 3, 5, 20, 1000)
	s.maxPhaseLength = oneOf(r, unrestrictedPhases, 10, 20, 40, 80)
	s.do(s.clusterCommand())
	return s
}

// clusterCommand returns the script's first command, with a random size and random options.
func (s *schedule) clusterCommand() string {
	voters := oneOf(s, 1, 2, 3, 3, 3, 4, 5, 5)
	spares := oneOf(s, 0, 1, 1, 2)
	if !s.allows("spares") {
		spares = 0
	}
	inflight := oneOf(s, 1, 2, 4, 16)
	batchBytes := oneOf(s, 1, 1<<20) // A request carries either one entry or all entries.
	size := clusterSize{voters: voters, spares: spares}
	line := size.command(fmt.Sprintf("inflight=%d", inflight), fmt.Sprintf("batch=%d", batchBytes))
	if s.oneIn(4) && s.allows("pre-vote") {
		line += " pre-vote"
	}
	if s.oneIn(4) && s.allows("check-quorum") {
		line += " check-quorum"
	}
	if s.oneIn(2) && s.allows("compacting") {
		line += s.compactingOptions(voters + spares)
	}
	return line
}

// compactingOptions returns the options that make a random subset of the servers take snapshots, or "" if the
// subset is empty. The chunks are small, so that a snapshot takes several messages.
func (s *schedule) compactingOptions(servers int) string {
	var names []string
	for n := 1; n <= servers; n++ {
		if s.oneIn(2) {
			names = append(names, serverName(n))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return " chunk=64 compacting=(" + strings.Join(names, ", ") + ")"
}

func (s *schedule) allows(word string) bool { return !slices.Contains(s.without, word) }

func (s *schedule) addWeight(name string, share int) {
	s.weights = append(s.weights, weight{name, share})
	s.totalWeight += share
}

// play generates and runs the commands, and then checks that the cluster recovers.
func (s *schedule) play() *sim.Failure {
	length := s.IntN(256) * oneOf(s, 1, 2, 3)
	for range length {
		s.leftInPhase--
		if s.leftInPhase < 0 {
			s.beginPhase()
		}
		s.do(s.nextCommand())
		if s.failed() {
			break
		}
	}
	return s.end(WithRecovery)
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
	isRestricted := s.maxPhaseLength != unrestrictedPhases
	const minLength, minSpread = 2, 10
	s.leftInPhase = minLength + s.IntN(max(minSpread, s.maxPhaseLength))
	s.onlyVotes = isRestricted && s.oneIn(3)
	s.group = make([]bool, s.Stage.Servers())
	includesAll := !isRestricted || s.oneIn(4)
	for k := range s.group {
		s.group[k] = includesAll || s.oneIn(2)
	}
	timeout := s.randomCommand("timeout") // The result is "" if no server of the group can time out.
	if timeout != "" && s.oneIn(2) {
		s.do(timeout)
	}
}
