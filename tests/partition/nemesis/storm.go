package nemesis

// This file injects storms. A storm is a random series of faults and repairs, from a millisecond to seconds apart, so
// that the faults overlap. It checks nothing itself, and leaves that to the workloads. Only the virtual backend is quick
// enough for storms.

import (
	"net/http"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/simdisk"
)

// storm is a storm in progress.
type storm struct{ *Nemesis }

// stormStep is one fault or repair. It gets all nodes in random order, with its victim first.
type stormStep func(s storm, order []int)

// storm takes a random number of random steps. It leaves the last faults in place.
func (n *Nemesis) storm() {
	const fewestSteps, mostSteps = 5, 24
	s := storm{n}
	// A step that is listed several times is drawn more often.
	steps := []stormStep{
		storm.cutLinks, storm.cutLinks,
		storm.kill, storm.pause, storm.hangDisk, storm.failDisk, storm.stop,
		storm.resetConnections, storm.requestTransfer,
		storm.repairLinks, storm.repairNodes, storm.repairNodes, storm.repairNodes,
	}
	stepCount := fewestSteps + n.rand.IntN(mostSteps-fewestSteps+1)
	for range stepCount {
		part := n.beginStep()
		order, pause := s.drawOrderAndPause()
		if n.Ctx.Err() == nil && n.includes(part) {
			step := cluster.OneOf(n.rand, steps...)
			step(s, order)
		}
		n.Sleep(pause)
	}
}

// drawOrderAndPause draws the order of the nodes for a step, and the pause that follows the step.
func (s storm) drawOrderAndPause() (order []int, pause time.Duration) {
	const mostDoublings = 11 // The pause is between 1 ms and about 2 s.
	pause = time.Millisecond << s.rand.IntN(mostDoublings+1)
	order = s.rand.Perm(s.Size)
	targetsLeader := s.oneIn(2)
	if targetsLeader {
		moveToFront(order, s.LastLeader())
	}
	endsNearTimeout := s.oneIn(16)
	if endsNearTimeout {
		victim := order[0]
		pause = s.nearATimeout(victim)
	}
	return order, pause
}

// --- The steps ---

func (s storm) cutLinks(order []int) { s.partitionAtRandom(order) }

func (s storm) kill(order []int) {
	victim := order[0]
	s.set(victim, nodeState{down: true})
}

func (s storm) pause(order []int) {
	victim := order[0]
	state := s.states[victim]
	if !state.down {
		state.paused = true
		s.set(victim, state)
	}
}

func (s storm) hangDisk(order []int) {
	victim := order[0]
	state := s.states[victim]
	if !state.down {
		state.hung = true
		s.set(victim, state)
	}
}

// failDisk usually fails a disk operation. The victim may or may not exit because of that, so failDisk then kills it,
// which leaves it in a known state.
func (s storm) failDisk(order []int) {
	victim := order[0]
	if s.isWorking(victim) {
		s.injectDiskError(victim)
		s.set(victim, nodeState{down: true})
	}
}

// injectDiskError gives one of a node's next disk operations an error, and reports whether the node has soon met that
// error. The caller must then kill the node, which also removes an error that is still waiting.
func (n *Nemesis) injectDiskError(node int) (hasFailed bool) {
	disk := n.Virtual.Nodes[node].Disk
	op := cluster.OneOf(n.rand, simdisk.OpWrite, simdisk.OpAllocate, simdisk.OpSync)
	n.set(node, runningButUnreliable)
	successesFirst := n.rand.IntN(3) // Up to two such operations still succeed.
	disk.FailLater(op, successesFirst, cluster.ErrInjected)
	n.note(node, "the disk is set to fail an operation: "+op.String())
	n.Sleep(200 * time.Millisecond)
	hasFailed = !disk.IsArmed(op)
	if hasFailed {
		n.Count(history.DiskFault)
	}
	return hasFailed
}

func (s storm) stop(order []int) {
	victim := order[0]
	if s.isWorking(victim) {
		s.stopGracefully(victim)
	}
}

func (s storm) resetConnections(order []int) {
	const percent = 50
	victim := order[0]
	s.Virtual.Nodes[victim].ResetConnections(percent)
	s.note(victim, "half of the connections are reset")
}

func (s storm) requestTransfer(order []int) {
	via := order[0]
	s.sendInBackground(via, http.MethodPost, "/v1/leader/transfer")
}

func (s storm) repairLinks([]int) { s.healLinks() }

// repairNodes repairs the victim, and a random number of further nodes.
func (s storm) repairNodes(order []int) {
	count := 1 + s.rand.IntN(s.Size)
	for _, node := range order[:count] {
		if !s.isWorking(node) {
			s.set(node, healthy)
		}
	}
}

// isWorking reports whether a node runs, and can use its disk.
func (s storm) isWorking(node int) bool {
	state := s.states[node]
	return !state.down && !state.paused && !state.hung
}
