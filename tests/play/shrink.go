package play

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// Shrink returns the shortest script that it finds of those that fail the same check, and the
// failure. Without the same check it would end with another bug. It leaves out commands as long as
// the script still fails (delta debugging; DEMi, Scott et al., NSDI '16):
//
//  1. all after the failure; whole kinds of commands; whole servers
//  2. blocks of half of the commands, a quarter, … down to single ones
//  3. words of each command
//  4. pairs of commands; all that a block says of one server; a block that one timer can replace
//
// and again from 2 until nothing helps. Then the script does not fail with any one command less. A
// script that does not fail is returned as it is.
func (s Script) Shrink() (Script, *sim.Failure) { return s.ShrinkWithin(maxPlayed) }

// ShrinkWithin is Shrink with a bound on the commands that it plays.
func (s Script) ShrinkWithin(commands int) (Script, *sim.Failure) {
	first := s.Play(false)
	k := &shrinker{script: s, played: maxPlayed - commands, recover: first == nil, fails: func(s Script, recover bool) bool {
		f := s.Play(recover)
		return f != nil && isSame(f, first)
	}}
	if k.recover {
		if first = s.Play(true); first == nil {
			return s, nil
		}
	}
	k.shrink()
	return k.script, k.script.Play(k.recover)
}

var digits = regexp.MustCompile(`\d+`)

// isSame reports whether the same check failed, or the same panic but for its numbers.
func isSame(a, b *sim.Failure) bool {
	text := func(f *sim.Failure) string { return digits.ReplaceAllString(firstLine(f.Detail), "#") }
	return a.Check == b.Check && (a.Check != "panic" || text(a) == text(b))
}

type shrinker struct {
	script  Script
	fails   func(s Script, recover bool) bool
	recover bool            // it fails only when all faults end
	tried   map[string]bool // and did not fail
	played  int             // commands
}

// maxPlayed bounds the commands that are played. They are counted, not timed, so that a script always
// shrinks to the same one.
const maxPlayed = 1_500_000

// Starting a cluster, and letting it recover, take about as long as so many commands.
const startCost, recoveryCost = 10, 200

// try replaces the script by another one if that fails too.
func (k *shrinker) try(s Script) bool {
	if k.played >= maxPlayed || len(s) == 0 || commandName(s[0]) != "cluster" {
		return false
	}
	text := strings.Join(s, "\n")
	if k.tried[text] {
		return false
	}
	if k.recover {
		k.played += recoveryCost
	}
	if k.played += startCost + len(s); !k.fails(s, k.recover) {
		k.tried[text] = true
		return false
	}
	k.script = s
	return true
}

func (k *shrinker) shrink() {
	k.tried = map[string]bool{}
	k.recoverInScript()
	k.truncate()
	k.try(slices.Concat(k.script.arrivals()...))
	k.kinds()
	k.servers()
	for before := Script(nil); !slices.Equal(before, k.script); {
		before = k.script
		k.blocks()
		k.words()
		k.servers()
		k.serverInBlock()
		k.pairs()
		k.timers()
	}
	k.singleMessages()
}

// recoverInScript lets a failure that comes when all faults end come in the script, where one can
// see how: it adds commands after which all servers should agree.
func (k *shrinker) recoverInScript() {
	if !k.recover {
		return
	}
	k.recover = false
	defer func() { clear(k.tried) }()
	all := func(command string) string {
		for n := 1; n <= servers(k.script[0]); n++ {
			command += fmt.Sprintf(" n%d", n)
		}
		return command
	}
	longer := append(slices.Clone(k.script), "heal", all("fast"), all("start"), "settle", all("heartbeat"), "settle")
	if k.try(longer) {
		return
	}
	for n := 1; n <= servers(k.script[0]); n++ {
		name := fmt.Sprintf(" n%d", n)
		if k.try(append(slices.Clone(longer), "timeout"+name, "settle", "heartbeat"+name, "settle", "timeout"+name, "settle", "heartbeat"+name, "settle")) {
			return
		}
	}
	k.recover = true
}

// truncate finds the shortest beginning that fails, by halves.
func (k *shrinker) truncate() {
	low, high := 1, len(k.script)
	for low < high {
		middle := (low + high) / 2
		if k.try(k.script[:middle]) {
			high = middle
		} else {
			low = middle + 1
		}
	}
}

// arrivals returns for each command the commands that deliver the same messages one by one. Any
// other command stands for itself.
func (s Script) arrivals() [][]string {
	var all [][]string
	p := &Player{}
	for _, line := range s {
		if p.failed() {
			break
		}
		single := []string{line}
		if name := commandName(line); name == "deliver" || name == "settle" {
			single = nil
			p.Stage.Arriving = func(which sim.Select) { single = append(single, "deliver "+which.String()) }
		}
		p.Do(line)
		if p.Stage != nil {
			p.Stage.Arriving = nil
		}
		all = append(all, single)
	}
	p.end(false)
	return all
}

// kinds leaves out all commands of one name, for each name.
func (k *shrinker) kinds() {
	var names []string
	for _, line := range k.script[1:] {
		if name := commandName(line); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		k.without(1, len(k.script), func(line string) bool { return commandName(line) == name })
	}
}

// without leaves out the commands in a block for which f is true.
func (k *shrinker) without(from, to int, f func(line string) bool) bool {
	s := slices.Clone(k.script[:from])
	for _, line := range k.script[from:to] {
		if !f(line) {
			s = append(s, line)
		}
	}
	s = append(s, k.script[to:]...)
	return len(s) < len(k.script) && k.try(s)
}

// servers leaves out servers with all their commands. The others are renumbered. Two may have to go at
// once, to keep the majority; and another server may take over the commands of one that goes.
func (k *shrinker) servers() {
	for n := servers(k.script[0]); n > 1; n-- {
		if !k.try(k.script.withoutServer(n, noServer)) {
			k.without(1, len(k.script), func(line string) bool { return mentions(line, n) })
		}
	}
	for a := servers(k.script[0]); a > 1; a-- {
		for b := a - 1; b >= 1 && a <= servers(k.script[0]); b-- {
			k.withoutTwo(a, b)
		}
	}
}

func (k *shrinker) withoutTwo(a, b int) {
	for insteadA := noServer; insteadA < a; insteadA++ {
		one := k.script.withoutServer(a, insteadA)
		if k.try(one) {
			return
		}
		for insteadB := noServer; len(one) > 0 && insteadB <= servers(one[0]); insteadB++ {
			if insteadB != b && k.try(one.withoutServer(b, insteadB)) {
				return
			}
		}
	}
}

// blocks leaves out blocks of half of the commands, then of a quarter, and so on.
func (k *shrinker) blocks() {
	for size := len(k.script) / 2; size >= 1; {
		shorter := false
		for from := len(k.script) - size; from >= 1; from -= size {
			shorter = k.try(slices.Delete(slices.Clone(k.script), from, from+size)) || shorter
		}
		switch {
		case size > 1:
			size /= 2
		case !shorter:
			return
		}
	}
}

// words leaves out words of each command.
func (k *shrinker) words() {
	for at := range k.script {
		for again := true; again; {
			again = slices.ContainsFunc(simpler(k.script[at]), func(line string) bool { return k.replace(at, at+1, line) })
		}
	}
}

// replace puts one command in the place of a block.
func (k *shrinker) replace(from, to int, line string) bool {
	return k.try(slices.Replace(slices.Clone(k.script), from, to, line))
}

// pairs leaves out two commands at once, as a timeout and a vote.
func (k *shrinker) pairs() {
	for a := len(k.script) - 1; a >= 1; a-- {
		for b := a - 1; b >= 1; b-- {
			if k.try(slices.Delete(slices.Delete(slices.Clone(k.script), a, a+1), b, b+1)) {
				a = min(a, len(k.script))
				break
			}
		}
	}
}

// serverInBlock leaves out what a block says of one server.
func (k *shrinker) serverInBlock() {
	for n := 1; n <= servers(k.script[0]); n++ {
		for from := 1; from < len(k.script); from++ {
			for to := len(k.script); to > from+1; to = min(to-1, len(k.script)) {
				k.without(from, to, func(line string) bool { return mentions(line, n) })
			}
		}
	}
}

// timers replaces a block by one timer: a heartbeat may do what took an election.
func (k *shrinker) timers() {
	for size := len(k.script) - 1; size > 1; size-- {
		for from := 1; from+size <= len(k.script); from++ {
			for n := 1; n <= servers(k.script[0]); n++ {
				if k.replace(from, from+size, fmt.Sprintf("heartbeat n%d", n)) || k.replace(from, from+size, fmt.Sprintf("timeout n%d", n)) {
					return
				}
			}
		}
	}
}

// singleMessages replaces a command that delivers several messages by one that delivers only the
// message that is needed.
func (k *shrinker) singleMessages() {
	for at, single := range k.script.arrivals() {
		for _, line := range single {
			if len(single) > 1 && k.replace(at, at+1, line) {
				break
			}
		}
	}
}

// mentions reports whether a command names a server.
func mentions(line string, server int) bool {
	return slices.Contains(serverNames.FindAllString(line, -1), fmt.Sprintf("n%d", server))
}

var serverNames = regexp.MustCompile(`\bn\d+\b`)
