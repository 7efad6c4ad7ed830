package play

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// Schedule plays the random script of a seed, and then ends all faults. The script avoids the
// commands and the options of cluster that are in without.
func (p *Player) Schedule(seed uint64, without []string) (Script, *sim.Failure) {
	s := newSchedule(p, rand.New(rand.NewPCG(seed, 0)), without)
	failure := s.play()
	return s.script, failure
}

// random makes choices.
type random interface{ IntN(n int) int }

// schedule writes a script, a command at a time, from what can happen next. Each schedule has only
// some kinds of commands, with weights of its own (swarm testing, Groce et al., ISSTA '12): if all
// were equally likely, servers would crash before any of them had won an election.
//
// It has phases. In each, only some servers hear each other and have timeouts, and in some only
// votes arrive. So leaders follow each other with entries that no other server has, and then one
// sends its own to a few. That is how logs come to be like those of Figures 7 and 8.
type schedule struct {
	*Player
	random
	without []string // commands and options
	script  Script
	values  int // written so far

	weights []weight
	total   int
	ahead   int    // how many of the messages in flight may arrive next
	newest  bool   // these, and not the oldest
	longest int    // commands of a phase; 0 is a schedule without phases
	left    int    // commands of this phase
	group   []bool // [server-1]: it takes part in this phase
	votes   bool   // only they arrive in this phase
}

// weight is how likely a kind of command is.
type weight struct {
	name string
	of   int
}

// optional are the kinds of commands that only some schedules have, each in so many of 8.
var optional = []weight{
	{"set", 6}, {"heartbeat", 5}, {"crash", 4}, {"lose", 3}, {"repeat", 4}, {"expire", 3},
	{"settle", 3}, {"cut", 2}, {"heal", 2}, {"tick", 3}, {"get", 4},
	{"add", 5}, {"remove", 5}, {"transfer", 3}, {"slow", 4},
}

func newSchedule(p *Player, r random, without []string) *schedule {
	s := &schedule{Player: p, random: r, without: without}
	s.weigh("deliver", []int{8, 15, 30}[r.IntN(3)])
	s.weigh("timeout", []int{1, 2, 4}[r.IntN(3)])
	s.weigh("start", 2)
	for _, k := range optional {
		if r.IntN(8) < k.of && s.allows(k.name) {
			s.weigh(k.name, 1+r.IntN(4))
			if k.name == "slow" {
				s.weigh("sync", 2)
				s.weigh("fast", 1)
			}
		}
	}
	s.newest = r.IntN(2) == 0
	s.ahead = []int{1, 3, 5, 20, 1000}[r.IntN(5)]
	s.longest = []int{0, 10, 20, 40, 80}[r.IntN(5)]
	s.do(s.cluster())
	return s
}

// cluster draws the first command.
func (s *schedule) cluster() string {
	voters, spares := []int{1, 2, 3, 3, 3, 4, 5, 5}[s.IntN(8)], []int{0, 1, 1, 2}[s.IntN(4)]
	if !s.allows("spares") {
		spares = 0
	}
	line := fmt.Sprintf("%s inflight=%d batch=%d", clusterSize{voters, spares}.join(nil), []int{1, 2, 4, 16}[s.IntN(4)], []int{1, 1 << 20}[s.IntN(2)])
	if s.IntN(4) == 0 && s.allows("pre-vote") {
		line += " pre-vote"
	}
	if s.IntN(4) == 0 && s.allows("check-quorum") {
		line += " check-quorum"
	}
	if compacting := s.IntN(2) == 0; compacting && s.allows("compacting") {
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

func (s *schedule) weigh(name string, of int) {
	s.weights = append(s.weights, weight{name, of})
	s.total += of
}

// play plays the schedule, and then ends all faults.
func (s *schedule) play() *sim.Failure {
	for range s.IntN(256) * (1 + s.IntN(3)) {
		if s.left--; s.left < 0 {
			s.beginPhase()
		}
		s.do(s.draw())
		if c, isFinite := s.random.(interface{ isExhausted() bool }); s.failed() || isFinite && c.isExhausted() {
			break
		}
	}
	return s.end(true)
}

func (s *schedule) do(line string) {
	s.script = append(s.script, line)
	if answer := s.Do(line); HadNoEffect(answer) {
		panic(line + ": " + answer)
	}
}

// beginPhase chooses the servers that take part: in one of four phases all do.
func (s *schedule) beginPhase() {
	s.left, s.votes = 2+s.IntN(max(10, s.longest)), s.longest > 0 && s.IntN(3) == 0
	s.group = make([]bool, s.Stage.Servers())
	all := s.longest == 0 || s.IntN(4) == 0
	for k := range s.group {
		s.group[k] = all || s.IntN(2) == 0
	}
	if line := s.command("timeout"); line != "" && s.IntN(2) == 0 {
		s.do(line)
	}
}

// draw draws a command that is enabled in the current state.
func (s *schedule) draw() string {
	for range 10 {
		k := s.IntN(s.total)
		for _, w := range s.weights {
			if k -= w.of; k < 0 {
				if line := s.command(w.name); line != "" {
					return line
				}
				break
			}
		}
	}
	always := []string{"timeout n%d", "heartbeat n%d", "tick n%d 5", "start n%d"}
	if !s.allows("start") {
		always = always[:3]
	}
	return s.server(always[s.IntN(len(always))], func(n sim.Server) bool { return !n.Wiped })
}

// command returns a command of this name, or "" if none is enabled.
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
	case "set": // a value of its own tells which write a read has seen
		s.values++
		return s.server(fmt.Sprintf("set n%%d x=%d", s.values), func(n sim.Server) bool { return n.Up && (n.Leads || s.IntN(4) == 0) })
	case "get":
		return s.server("get n%d x", up)
	case "crash":
		return s.server([]string{"crash n%d", "crash n%d keeping"}[s.IntN(2)], up)
	case "slow":
		return s.server("slow n%d", up)
	case "sync", "fast":
		return s.server(name+" n%d", func(n sim.Server) bool { return n.Up && n.Slow })
	case "cut":
		if from, to := 1+s.IntN(s.Stage.Servers()), 1+s.IntN(s.Stage.Servers()); from != to {
			return fmt.Sprintf([]string{"cut n%d n%d", "cut n%d->n%d"}[s.IntN(2)], from, to)
		}
		return ""
	case "add", "remove", "transfer":
		return s.change(name)
	}
	return name // heal, settle
}

// server returns a command for one of the servers for which f is true.
func (s *schedule) server(command string, f func(n sim.Server) bool) string {
	servers := s.Stage.Servers()
	for k, from := 0, s.IntN(servers); k < servers; k++ {
		if n := s.Stage.Server(1 + (from+k)%servers); f(n) {
			return fmt.Sprintf(command, n.Number)
		}
	}
	return ""
}

// change returns a request of the operator to a leader. The last member stays.
func (s *schedule) change(name string) string {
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
	switch name {
	case "add":
		name = s.server("add n%d ", func(n sim.Server) bool { return !n.Wanted && !n.Wiped })
	case "remove":
		name = s.server("remove n%d ", func(n sim.Server) bool { return n.Wanted && members > 1 })
	case "transfer":
		name = s.server("transfer to n%d ", func(n sim.Server) bool { return !n.Wiped && "at "+fmt.Sprintf("n%d", n.Number) != at })
	}
	if name == "" {
		return ""
	}
	return name + at
}

// message returns a command for one of the messages between servers that take part.
func (s *schedule) message(name string) string {
	all := s.Stage.InFlight()
	var near []*sim.Message
	for k := range all {
		m := all[k]
		if s.newest {
			m = all[len(all)-1-k]
		}
		isVote := strings.HasPrefix(m.Label, "RequestVote") || strings.HasPrefix(m.Label, "PreVote")
		if s.group[m.From-1] && s.group[m.To-1] && (!s.votes || isVote) {
			if near = append(near, m); len(near) == s.ahead {
				break
			}
		}
	}
	if len(near) == 0 {
		return ""
	}
	return name + " " + near[s.IntN(len(near))].Among(all).String()
}
