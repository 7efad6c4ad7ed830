package nemesis

import (
	"fmt"
	"net/http"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/simdisk"
)

// noNode tells a storm to remove no member.
const noNode = -1

// storm overlaps faults and repairs, from a millisecond to seconds apart. Only the virtual backend is that quick.
type storm struct {
	*Nemesis
	removable int // the member that the operator keeps removing
}

// stormStep is one fault or repair. Its victim is the first node in the order.
type stormStep func(s storm, order []int)

func (n *Nemesis) storm(removable int) {
	s := storm{n, removable}
	steps := []stormStep{
		storm.cutLinks, storm.cutLinks, storm.kill, storm.pause, storm.hangDisk, storm.failDisk, storm.stop,
		storm.resetConnections, storm.transferLeadership, storm.repairLinks, storm.repairNodes, storm.repairNodes, storm.repairNodes,
	}
	if removable != noNode {
		steps = append(steps, storm.removeMember, storm.removeMember, storm.restartMember)
	}
	for k := range 5 + n.rand.IntN(20) {
		part := fmt.Sprintf("step:%d.%d", n.faultNumber, k+1)
		n.rand = cluster.PartStream(n.Seed, part)
		pause := time.Millisecond << n.rand.IntN(12)
		order := n.rand.Perm(n.Size)
		if n.rand.IntN(2) == 0 {
			moveToFront(order, n.LastLeader())
		}
		if n.rand.IntN(16) == 0 {
			pause = n.nearATimeout(order[0])
		}
		if n.Ctx.Err() == nil && n.includes(part) {
			cluster.OneOf(n.rand, steps...)(s, order)
		}
		n.Sleep(pause)
	}
}

// stormWithRemovals also removes a member now and then, which rejoins when it restarts.
func stormWithRemovals(n *Nemesis, order []int) {
	victim := order[0]
	n.set(victim, nodeState{unreliable: true})
	n.storm(victim)
	n.healLinks()
	n.setAll(order[1:], nodeState{})
	n.set(victim, nodeState{unreliable: true, down: true})
	n.Sleep(run.NodeTimeout + 3*time.Second) // until no removal is in flight
	n.set(victim, nodeState{unreliable: true})
	n.awaitRecovery()
}

// change sets a node's state. The removable member stays unreliable, because it may have been removed.
func (s storm) change(node int, to nodeState) {
	to.unreliable = to.unreliable || node == s.removable
	s.set(node, to)
}

func (s storm) isWorking(node int) bool {
	state := s.states[node]
	return !state.down && !state.paused && !state.hung
}

// request sends an operator's request, and does not wait for the response.
func (s storm) request(node int, method, path string) {
	s.note(node, "the operator sends "+method+" "+path)
	operator := s.NewHTTPClient("", "operator", node, 2*time.Second)
	s.stormRequests.Go(func() { operator.Send(method, path, "") })
}

func (s storm) cutLinks(order []int) { s.partition(cluster.OneOf(s.rand, partitions...).draw, order) }

func (s storm) repairLinks([]int) { s.healLinks() }

func (s storm) kill(order []int) { s.change(order[0], nodeState{down: true}) }

func (s storm) pause(order []int) {
	state := s.states[order[0]]
	if !state.down {
		state.paused = true
		s.change(order[0], state)
	}
}

func (s storm) hangDisk(order []int) {
	state := s.states[order[0]]
	if !state.down {
		state.hung = true
		s.change(order[0], state)
	}
}

// failDisk fails one of the node's next disk operations. The node may or may not exit, so failDisk then kills it.
func (s storm) failDisk(order []int) {
	node := order[0]
	if !s.isWorking(node) {
		return
	}
	op := cluster.OneOf(s.rand, simdisk.OpWrite, simdisk.OpAllocate, simdisk.OpSync)
	s.change(node, nodeState{unreliable: true})
	s.Virtual.Nodes[node].Disk.FailLater(op, s.rand.IntN(3), cluster.ErrInjected)
	s.note(node, "the disk will fail an operation: "+op.String())
	s.Sleep(200 * time.Millisecond)
	s.change(node, nodeState{down: true})
}

func (s storm) stop(order []int) {
	if s.isWorking(order[0]) {
		s.stopGracefully(order[0])
	}
}

func (s storm) resetConnections(order []int) {
	s.Virtual.Nodes[order[0]].ResetConnections(50)
	s.note(order[0], "half of the connections are reset")
}

func (s storm) transferLeadership(order []int) {
	s.request(order[0], http.MethodPost, "/v1/leader/transfer")
}

func (s storm) repairNodes(order []int) {
	for _, node := range order[:1+s.rand.IntN(s.Size)] {
		if !s.isWorking(node) {
			s.change(node, nodeState{})
		}
	}
}

func (s storm) removeMember(order []int) {
	s.request(order[0], http.MethodDelete, "/v1/members/"+history.NodeName(s.removable))
}

func (s storm) restartMember([]int) {
	s.change(s.removable, nodeState{down: true})
	s.change(s.removable, nodeState{})
}
