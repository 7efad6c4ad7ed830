package play

import (
	"slices"

	"dbdb/tests/sim"
)

// This file has the passes of the shrinker (shrink.go). Each pass proposes edits of one kind to the method try,
// which keeps an edit only if the script still fails. So the script may get shorter in the middle of a loop.
// The passes never remove the "cluster" command at index 0, so most loops begin or end at index 1.
//
// A block is a range of consecutive commands.

// recoverInScript tries to move a failure into the script, where a reader can see its cause, if the failure
// occurs only in the recovery after the last command. It appends commands that end all faults and, if necessary,
// elect a leader.
func (sh *shrinker) recoverInScript() {
	if !sh.needsRecovery {
		return
	}
	sh.needsRecovery = false // The attempts below must fail without recovery.
	defer clear(sh.tried)    // A script that passes without recovery may still fail with it.
	onAllServers := func(command string) string {
		for n := 1; n <= sh.script.serverCount(); n++ {
			command += " " + serverName(n)
		}
		return command
	}
	endOfFaults := Script{
		"heal", onAllServers("fast"), onAllServers("start"), // Restore the links, the disks and the servers.
		"settle", onAllServers("heartbeat"), "settle", // Let the followers catch up.
	}
	longer := slices.Concat(sh.script, endOfFaults)
	if sh.try(longer) {
		return
	}
	for n := 1; n <= sh.script.serverCount(); n++ {
		name := serverName(n)
		election := Script{"timeout " + name, "settle", "heartbeat " + name, "settle"}
		// A server whose term is behind may lose its first election, so it gets a second attempt.
		if sh.try(slices.Concat(longer, election, election)) {
			return
		}
	}
	sh.needsRecovery = true // No attempt has failed, so the script is unchanged.
}

// truncate removes the commands after the failure. It finds a short failing prefix by binary search.
func (sh *shrinker) truncate() {
	low, high := 1, len(sh.script)
	for low < high {
		middle := (low + high) / 2
		if sh.try(sh.script[:middle]) {
			high = middle
		} else {
			low = middle + 1
		}
	}
}

// splitDeliveries tries to give each delivered message a command of its own, so that later passes can remove
// single messages.
func (sh *shrinker) splitDeliveries() {
	sh.try(slices.Concat(sh.script.singleDeliveries()...))
}

// singleDeliveries runs the script and returns an equivalent list of commands for each command.
// For deliver and settle, the list has one deliver command per message. Any other command stays as it is.
func (s Script) singleDeliveries() [][]string {
	var all [][]string
	p := &Player{}
	for _, line := range s {
		if p.failed() {
			break
		}
		single := []string{line}
		if name := commandName(line); name == "deliver" || name == "settle" {
			single = nil
			p.Stage.Arriving = func(m *sim.Message) { single = append(single, "deliver "+m.Among(p.Stage.InFlight()).String()) }
		}
		p.Do(line)
		if p.Stage != nil {
			p.Stage.Arriving = nil
		}
		all = append(all, single)
	}
	p.end(WithoutRecovery)
	return all
}

// removeByName tries to remove all commands with the same name, such as all crashes.
func (sh *shrinker) removeByName() {
	var names []string
	for _, line := range sh.script[1:] {
		if name := commandName(line); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		sh.removeMatching(1, len(sh.script), func(line string) bool { return commandName(line) == name })
	}
}

// removeServers tries to remove each server from the cluster or, failing that, all of its commands. It
// then tries pairs of servers, because removing only one server may leave the size of a majority unchanged.
func (sh *shrinker) removeServers() {
	for n := sh.script.serverCount(); n > 1; n-- {
		isRemoved := sh.try(sh.script.withoutServer(n, noServer))
		if !isRemoved {
			sh.removeMatching(1, len(sh.script), func(line string) bool { return mentions(line, n) })
		}
	}
	for a := sh.script.serverCount(); a > 1; a-- {
		for b := a - 1; b >= 1; b-- {
			if a > sh.script.serverCount() {
				break // After a removal, no server has this number.
			}
			sh.removeTwoServers(a, b)
		}
	}
}

// removeTwoServers tries to remove server a, either alone or together with server b. Another server, the heir,
// may take over a removed server's commands. The loops begin with noServer as the heir, which drops the commands.
func (sh *shrinker) removeTwoServers(a, b int) {
	for heirA := noServer; heirA < a; heirA++ {
		withoutA := sh.script.withoutServer(a, heirA)
		if sh.try(withoutA) {
			return
		}
		if withoutA == nil {
			continue // Server a is the only voter.
		}
		for heirB := noServer; heirB <= withoutA.serverCount(); heirB++ {
			if heirB != b && sh.try(withoutA.withoutServer(b, heirB)) {
				return
			}
		}
	}
}

// removeBlocks tries to remove blocks of half the script, then of a quarter, and so on. It then tries single
// commands, until none of them can be removed.
func (sh *shrinker) removeBlocks() {
	for size := len(sh.script) / 2; size > 1; size /= 2 {
		sh.removeBlocksOf(size)
	}
	for {
		isShorter := sh.removeBlocksOf(1)
		if !isShorter {
			return
		}
	}
}

// removeBlocksOf tries each block of one size, and reports whether it removed any. It starts at the end of the
// script, so that a removal does not move the blocks that are still to be tried.
func (sh *shrinker) removeBlocksOf(size int) (isShorter bool) {
	for from := len(sh.script) - size; from >= 1; from -= size {
		candidate := slices.Concat(sh.script[:from], sh.script[from+size:])
		if sh.try(candidate) {
			isShorter = true
		}
	}
	return isShorter
}

// simplifyCommands simplifies each command for as long as the script still fails.
func (sh *shrinker) simplifyCommands() {
	for at := range sh.script {
		isSimpler := true
		for isSimpler {
			isSimpler = sh.simplify(at)
		}
	}
}

// simplify tries the simpler versions of the command at an index, and reports whether it kept a version.
func (sh *shrinker) simplify(at int) bool {
	for _, line := range simpler(sh.script[at]) {
		if sh.replace(at, at+1, line) {
			return true
		}
	}
	return false
}

// removePairs tries to remove two commands at once, such as a timeout and the delivery of a vote.
func (sh *shrinker) removePairs() {
	for a := len(sh.script) - 1; a >= 1 && sh.hasBudget(); a-- {
		for b := a - 1; b >= 1; b-- {
			candidate := slices.Concat(sh.script[:b], sh.script[b+1:a], sh.script[a+1:])
			if sh.try(candidate) {
				a = min(a, len(sh.script)) // The loop's next value of a must be within the shorter script.
				break
			}
		}
	}
}

// removeServerInBlock tries, for each server and each block, to remove the block's commands that name
// the server.
func (sh *shrinker) removeServerInBlock() {
	for n := 1; n <= sh.script.serverCount(); n++ {
		for from := 1; from < len(sh.script) && sh.hasBudget(); from++ {
			for to := len(sh.script); to > from+1; {
				sh.removeMatching(from, to, func(line string) bool { return mentions(line, n) })
				to = min(to-1, len(sh.script)) // The script may have become shorter.
			}
		}
	}
}

// replaceWithTimer tries to replace a block with one heartbeat or timeout. For example, a heartbeat may
// have the same effect as a whole election. It stops at the first success.
func (sh *shrinker) replaceWithTimer() {
	for size := len(sh.script) - 1; size > 1 && sh.hasBudget(); size-- {
		for from := 1; from+size <= len(sh.script); from++ {
			for n := 1; n <= sh.script.serverCount(); n++ {
				if sh.replace(from, from+size, "heartbeat "+serverName(n)) {
					return
				}
				if sh.replace(from, from+size, "timeout "+serverName(n)) {
					return
				}
			}
		}
	}
}

// narrowDeliveries tries to replace each command that delivers several messages with a command that
// delivers only one of those messages.
func (sh *shrinker) narrowDeliveries() {
	deliveries := sh.script.singleDeliveries()
	for at, single := range deliveries {
		if len(single) <= 1 {
			continue
		}
		for _, line := range single {
			if sh.replace(at, at+1, line) {
				break
			}
		}
	}
}
