package lab

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

func (w *world) runClients() {
	random := w.random("clients")
	for {
		w.sleep(upTo(random, w.weather.clientPause))
		if w.isCalm {
			return
		}
		n := pick(random, w.nodes...)
		command := w.newCommand(random)
		w.spawn(func() { _ = w.submit(n, command) })
	}
}

// burst gives a node many commands at once.
func (w *world) burst(n *node, random *rand.Rand) {
	const maxCommands = 32
	if w.Part < logPart {
		return
	}
	for range random.IntN(maxCommands) {
		command := w.newCommand(random)
		w.after(upTo(random, 20*ms), func() { _ = w.submit(n, command) })
	}
}

// newCommand gives even a get and a del a value, so that the rules can tell all commands apart.
func (w *world) newCommand(random *rand.Rand) Command {
	w.commands++
	return Command{
		Op:    pick(random, "set", "set", "set", "get", "get", "del"),
		Key:   pick(random, "x", "y"),
		Value: fmt.Sprint("v", w.commands, strings.Repeat(" ", w.weather.padding)),
	}
}

// commandOnX returns a command for the key x. A del leaves x alone, so that a later get has a value to find.
func (w *world) commandOnX(op string) Command {
	command := w.newCommand(w.random("command"))
	command.Op = op
	command.Key = "x"
	if op == "del" {
		command.Key = "y"
	}
	return command
}

// submit does what the HTTP handlers do, and returns nil if the command was acknowledged.
func (w *world) submit(n *node, command Command) error {
	visibleBefore := w.visible
	var result string
	if !n.process.isUp() {
		return errNoReply
	}
	err := n.process.callLeader(propose, command, &result)
	if err != nil {
		w.note(n, "a client of %v gets the error %q for %v", n, err, command)
		return err
	}
	w.note(n, "a client of %v gets %q for %v", n, strings.TrimSpace(result), command)
	if command.Op == "get" {
		w.checkRead(command, result, visibleBefore)
	} else if w.indexOf[command] == 0 {
		w.fail(w.proposedAt[command], "Respond only after the entry is applied (Figure 2, Leaders)",
			"Propose has succeeded for %q, but no committed entry has that command. "+
				"Has it returned too early, or has another entry taken the command's index?", command)
	}
	w.visible = max(w.visible, w.indexOf[command])
	return nil
}

// checkRead checks linearizability. The lab knows the order of the writes, so it need not search for one. A read
// must take effect at an index that the cluster has reached while the client waited.
func (w *world) checkRead(read Command, result string, visibleBefore int) {
	values := w.snapshotThrough(visibleBefore).Values
	allowed := []string{strings.TrimSpace(values[read.Key])}
	for _, entry := range w.committed[visibleBefore:] {
		execute(values, entry.Command)
		allowed = append(allowed, strings.TrimSpace(values[read.Key]))
	}
	result = strings.TrimSpace(result)
	if slices.Contains(allowed, result) {
		return
	}
	hint := fmt.Sprintf("The read had to see entry %d. Has it used an outdated state machine, or the result of another entry?", visibleBefore)
	if w.indexOf[read] != 0 {
		hint = fmt.Sprintf("Does Propose write to *result what apply has returned for entry %d?", w.indexOf[read])
	}
	w.fail(w.proposedAt[read], "Linearizability (§8)", "Propose replies %q to %q, but meanwhile the key had only the values %q. %s",
		result, read, slices.Compact(allowed), hint)
}

func execute(values map[string]string, command Command) {
	switch command.Op {
	case "set":
		values[command.Key] = command.Value
	case "del":
		delete(values, command.Key)
	}
}
