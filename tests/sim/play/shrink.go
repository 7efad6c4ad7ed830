package play

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// This file shrinks a failing script to a short script that fails in the same way.

// Shrink returns the shortest script that it can find that fails the same check as s, and that script's
// failure. Requiring the same check keeps the search from drifting to a different bug. If s does not
// fail, Shrink returns s and nil.
//
// Shrink tries many edits, and keeps each edit after which the script still fails (delta debugging;
// DEMi, Scott et al., NSDI '16):
//
//  1. It removes the commands after the failure, all commands of one name, and whole servers.
//  2. It removes blocks of commands: half of the script, then a quarter, down to single commands.
//  3. It simplifies the arguments of each command.
//  4. It removes a server's commands within a block, removes pairs of commands, and replaces a block
//     with a single timer.
//
// It repeats steps 2 to 4 until the script no longer changes or the budget is used up.
func (s Script) Shrink() (Script, *sim.Failure) { return s.ShrinkWithin(maxPlayed) }

// ShrinkWithin is like Shrink, with a budget for the total number of commands that it executes.
func (s Script) ShrinkWithin(commands int) (Script, *sim.Failure) {
	original := s.Play(false)
	needsRecovery := original == nil
	if needsRecovery {
		original = s.Play(true)
	}
	if original == nil {
		return s, nil
	}
	fails := func(candidate Script, recover bool) bool {
		f := candidate.Play(recover)
		return f != nil && isSameFailure(f, original)
	}
	k := &shrinker{script: s, fails: fails, recover: needsRecovery, played: maxPlayed - commands}
	k.shrink()
	return k.script, k.script.Play(k.recover)
}

var digits = regexp.MustCompile(`\d+`)

// isSameFailure reports whether a and b are failures of the same kind and check. Two panics must also
// have the same message, ignoring the numbers in it.
func isSameFailure(a, b *sim.Failure) bool {
	text := func(f *sim.Failure) string { return digits.ReplaceAllString(firstLine(f.Detail), "#") }
	return a.Kind == b.Kind && a.Check == b.Check && (a.Check != "panic" || text(a) == text(b))
}

type shrinker struct {
	script  Script // the best failing script so far
	fails   func(s Script, recover bool) bool
	recover bool            // whether the script fails only during recovery
	tried   map[string]bool // the texts of the scripts that were tried and did not fail
	played  int             // the part of maxPlayed that is used up
}

// maxPlayed is the default budget of Shrink. It counts executed commands rather than time, so that a
// script always shrinks to the same result.
const maxPlayed = 1_500_000

// These constants are the approximate costs of starting a cluster and of recovery, in commands.
const startCost, recoveryCost = 10, 200

// try runs s and reports whether it fails. If so, s becomes the best script. Once the budget is used up,
// try always returns false.
func (k *shrinker) try(s Script) bool {
	if k.played >= maxPlayed || len(s) == 0 || commandName(s[0]) != "cluster" {
		return false
	}
	text := strings.Join(s, "\n")
	if k.tried[text] {
		return false
	}
	k.played += startCost + len(s)
	if k.recover {
		k.played += recoveryCost
	}
	if !k.fails(s, k.recover) {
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
	// With one command per delivery, the later edits can remove single messages.
	k.try(slices.Concat(k.script.arrivals()...))
	k.removeByName()
	k.removeServers()
	for before := Script(nil); !slices.Equal(before, k.script); {
		before = k.script
		k.removeBlocks()
		k.simplifyCommands()
		k.removeServers()
		k.removeServerInBlock()
		k.removePairs()
		k.replaceWithTimer()
	}
	k.narrowDeliveries()
}

// recoverInScript tries to move a failure from recovery into the script, where a reader can see its
// cause. It appends commands that end all faults and, if necessary, elect a leader.
func (k *shrinker) recoverInScript() {
	if !k.recover {
		return
	}
	k.recover = false
	defer func() { clear(k.tried) }()
	all := func(command string) string {
		for n := 1; n <= k.script.serverCount(); n++ {
			command += fmt.Sprintf(" n%d", n)
		}
		return command
	}
	longer := append(slices.Clone(k.script), "heal", all("fast"), all("start"), "settle", all("heartbeat"), "settle")
	if k.try(longer) {
		return
	}
	for n := 1; n <= k.script.serverCount(); n++ {
		name := fmt.Sprintf(" n%d", n)
		election := Script{"timeout" + name, "settle", "heartbeat" + name, "settle"}
		if k.try(slices.Concat(longer, election, election)) {
			return
		}
	}
	k.recover = true
}

// truncate finds the shortest failing prefix of the script by binary search.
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

// arrivals runs the script and returns an equivalent list of commands for each command. For deliver and
// settle, the list has one deliver command per message. For any other command, it holds that command.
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

// removeByName tries to remove all commands with the same name, such as all crashes.
func (k *shrinker) removeByName() {
	var names []string
	for _, line := range k.script[1:] {
		if name := commandName(line); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		k.removeMatching(1, len(k.script), func(line string) bool { return commandName(line) == name })
	}
}

// removeMatching tries to remove the commands in k.script[from:to] for which matches returns true.
func (k *shrinker) removeMatching(from, to int, matches func(line string) bool) bool {
	s := slices.Clone(k.script[:from])
	for _, line := range k.script[from:to] {
		if !matches(line) {
			s = append(s, line)
		}
	}
	s = append(s, k.script[to:]...)
	return len(s) < len(k.script) && k.try(s)
}

// removeServers tries to remove each server from the cluster or, failing that, all of its commands. It
// then tries pairs of servers, because removing only one may leave the size of a majority unchanged.
func (k *shrinker) removeServers() {
	for n := k.script.serverCount(); n > 1; n-- {
		if !k.try(k.script.withoutServer(n, noServer)) {
			k.removeMatching(1, len(k.script), func(line string) bool { return mentions(line, n) })
		}
	}
	for a := k.script.serverCount(); a > 1; a-- {
		for b := a - 1; b >= 1 && a <= k.script.serverCount(); b-- {
			k.removeTwoServers(a, b)
		}
	}
}

// removeTwoServers tries to remove server a, either alone or together with server b. A removed
// server's commands are either dropped or given to another server.
func (k *shrinker) removeTwoServers(a, b int) {
	for heirA := noServer; heirA < a; heirA++ {
		withoutA := k.script.withoutServer(a, heirA)
		if k.try(withoutA) {
			return
		}
		for heirB := noServer; len(withoutA) > 0 && heirB <= withoutA.serverCount(); heirB++ {
			if heirB != b && k.try(withoutA.withoutServer(b, heirB)) {
				return
			}
		}
	}
}

// removeBlocks tries to remove blocks of half the script, then of a quarter, and so on. It repeats the
// pass over single commands until that pass removes nothing.
func (k *shrinker) removeBlocks() {
	for size := len(k.script) / 2; size >= 1; {
		shorter := false
		for from := len(k.script) - size; from >= 1; from -= size {
			candidate := slices.Delete(slices.Clone(k.script), from, from+size)
			if k.try(candidate) {
				shorter = true
			}
		}
		switch {
		case size > 1:
			size /= 2
		case !shorter:
			return
		}
	}
}

// simplifyCommands simplifies each command for as long as the script still fails.
func (k *shrinker) simplifyCommands() {
	for at := range k.script {
		for k.simplify(at) {
		}
	}
}

// simplify tries the simpler versions of the command at one position, and reports whether it kept one.
func (k *shrinker) simplify(at int) bool {
	for _, line := range simpler(k.script[at]) {
		if k.replace(at, at+1, line) {
			return true
		}
	}
	return false
}

// replace tries to replace k.script[from:to] with a single command.
func (k *shrinker) replace(from, to int, line string) bool {
	return k.try(slices.Replace(slices.Clone(k.script), from, to, line))
}

// removePairs tries to remove two commands at once, such as a timeout and the delivery of a vote.
func (k *shrinker) removePairs() {
	for a := len(k.script) - 1; a >= 1; a-- {
		for b := a - 1; b >= 1; b-- {
			candidate := slices.Concat(k.script[:b], k.script[b+1:a], k.script[a+1:])
			if k.try(candidate) {
				a = min(a, len(k.script))
				break
			}
		}
	}
}

// removeServerInBlock tries, for each server and each block, to remove the block's commands that name
// the server.
func (k *shrinker) removeServerInBlock() {
	for n := 1; n <= k.script.serverCount(); n++ {
		for from := 1; from < len(k.script); from++ {
			for to := len(k.script); to > from+1; to = min(to-1, len(k.script)) {
				k.removeMatching(from, to, func(line string) bool { return mentions(line, n) })
			}
		}
	}
}

// replaceWithTimer tries to replace a block with one heartbeat or timeout. For example, a heartbeat may
// have the same effect as a whole election. It stops at the first success.
func (k *shrinker) replaceWithTimer() {
	for size := len(k.script) - 1; size > 1; size-- {
		for from := 1; from+size <= len(k.script); from++ {
			for n := 1; n <= k.script.serverCount(); n++ {
				if k.replace(from, from+size, fmt.Sprintf("heartbeat n%d", n)) || k.replace(from, from+size, fmt.Sprintf("timeout n%d", n)) {
					return
				}
			}
		}
	}
}

// narrowDeliveries tries to replace each command that delivers several messages with a command that
// delivers only one of those messages.
func (k *shrinker) narrowDeliveries() {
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
