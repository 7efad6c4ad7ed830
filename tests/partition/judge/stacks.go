package judge

import (
	"strings"
	"syscall"
	"time"

	"dbdb/tests/partition/history"
)

// This file collects the nodes' stacks when the store makes no progress. The judge sees only responses, so the stacks
// are its only trace of a deadlock.

// maxStackLines is how many lines of each node's stacks the report has. The limit keeps the report small enough to open.
const maxStackLines = 3000

// stacksIntroduction is a paragraph of its own. The terminal shows only that first paragraph, unless the stacks have
// frames of dbdb.
const stacksIntroduction = "The judge has sent SIGQUIT. " +
	"For what the nodes then printed, see \"The complete stacks\" in the report.\n" +
	"Go and Java print their stacks. Python needs faulthandler.register(signal.SIGQUIT)."

// askForStacks sends SIGQUIT, at which Go and Java print where each thread waits, and stores their output in
// j.stacks. It asks all nodes, because the victim of an earlier fault may have been stuck ever since.
func (j *judge) askForStacks() {
	const timeToPrint = time.Second
	from := j.now()
	j.output.add(judgeLine(from, "send SIGQUIT to all running nodes"))
	j.hasSentQuit.Store(true) // The signal ends a Go program, which must not count as a crash.
	j.signal(syscall.SIGQUIT, allNodes...)
	j.resume(allNodes...) // A paused node could not handle the signal.
	time.Sleep(timeToPrint)
	j.stacks = stacksIntroduction
	for _, n := range allNodes {
		j.stacks += "\n\n" + j.stacksOf(n, from)
	}
}

// stacksOf returns what a node has printed since it got SIGQUIT, or says why there is nothing.
func (j *judge) stacksOf(n int, signaled time.Duration) string {
	name := history.NodeName(n)
	lines := j.output.since(signaled, name)
	switch {
	case j.nodes[n].isDown():
		return name + " was down."
	case len(lines) == 0:
		return name + " has printed nothing."
	case len(lines) > maxStackLines:
		notice := droppedText(len(lines) - maxStackLines)
		lines = append(lines[:maxStackLines], notice)
	}
	return strings.Join(lines, "\n")
}
