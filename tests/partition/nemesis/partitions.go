package nemesis

// This file has the patterns in which the nemesis cuts the links between nodes.

import (
	"math/rand/v2"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/simnet"
)

// pattern adds faults to the links l, which start out healthy. It gets all nodes in random order. The first node is the
// victim, around which the pattern is arranged. A pattern draws its random choices from r.
type pattern func(l cluster.Links, order []int, r *rand.Rand)

// partitions names the patterns that are faults of their own. In a name, %s stands for the victim.
var partitions = []struct {
	name string
	cut  pattern
}{
	{"partition: %s is isolated", isolate},
	{"one-way partition: %s receives nothing", cutIncoming},
	{"one-way partition: %s sends nothing", cutOutgoing},
	{"partition: %s is in the minority", splitInHalves},
	{"partial partition: only %s reaches both halves of the cluster", bridgeHalves},
	{"partial partition: each node is cut off from different peers", formRing},
	{"one-way cuts of random links, including one from %s", cutAtRandom},
	{"packet loss on random links, including one from %s", loseAtRandom},
	{"firewall: no node can connect to %s", blockVictim},
}

// partitionAtRandom cuts the links in the pattern of one of the partitions.
func (n *Nemesis) partitionAtRandom(order []int) {
	drawn := cluster.OneOf(n.rand, partitions...)
	n.partition(drawn.cut, order)
}

// separating returns the pattern that cuts the links between a node and the given peers, in both directions.
func separating(node int, peers ...int) pattern {
	return func(l cluster.Links, _ []int, _ *rand.Rand) { l.Separate([]int{node}, peers) }
}

func isolate(l cluster.Links, order []int, _ *rand.Rand) {
	victim, others := order[:1], order[1:]
	l.Separate(victim, others)
}

func cutIncoming(l cluster.Links, order []int, _ *rand.Rand) {
	victim, others := order[:1], order[1:]
	l.Cut(others, victim)
}

func cutOutgoing(l cluster.Links, order []int, _ *rand.Rand) {
	victim, others := order[:1], order[1:]
	l.Cut(victim, others)
}

// splitInHalves separates two halves of the nodes. The victim's half is never a majority.
func splitInHalves(l cluster.Links, order []int, _ *rand.Rand) {
	half := len(order) / 2
	l.Separate(order[:half], order[half:])
}

// bridgeHalves separates two halves of the other nodes. The victim still reaches both halves.
func bridgeHalves(l cluster.Links, order []int, _ *rand.Rand) {
	others := order[1:]
	half := len(order) / 2
	l.Separate(others[:half], others[half:])
}

// formRing separates each node from the node two places further on. Of four or five nodes, each then reaches only its
// two neighbors. Of three nodes, each is isolated.
func formRing(l cluster.Links, order []int, _ *rand.Rand) {
	for k, node := range order {
		nextButOne := order[(k+2)%len(order)]
		l.Separate([]int{node}, []int{nextButOne})
	}
}

// cutAtRandom cuts random links, each in one direction.
func cutAtRandom(l cluster.Links, order []int, r *rand.Rand) {
	const lossPercent = 100
	addLoss(l, order, lossPercent, r)
}

// loseAtRandom makes random links lose some of their packets.
func loseAtRandom(l cluster.Links, order []int, r *rand.Rand) {
	const lowestPercent, highestPercent = 2, 21
	lossPercent := lowestPercent + r.IntN(highestPercent-lowestPercent+1)
	addLoss(l, order, lossPercent, r)
}

// addLoss adds one-way packet loss to one of the victim's links, and to about a third of all other links.
func addLoss(l cluster.Links, order []int, percent int, r *rand.Rand) {
	victim, peer := order[0], order[1]
	l[victim][peer].Loss = percent
	for from := range l {
		for to := range l {
			isChosen := from != to && r.IntN(3) == 0
			if isChosen {
				l[from][to].Loss = percent
			}
		}
	}
}

// blockVictim keeps all nodes from connecting to the victim. The victim can still connect to them.
func blockVictim(l cluster.Links, order []int, r *rand.Rand) {
	victim, others := order[0], order[1:]
	l.Block(others, victim, drawFirewall(r))
}

// blockAtRandom puts firewalls on about two thirds of the links to the victim, and on a sixth of the other links.
func blockAtRandom(l cluster.Links, order []int, r *rand.Rand) {
	victim := order[0]
	for from := range l {
		for to := range l {
			chancesInSix := 1
			if to == victim {
				chancesInSix = 4
			}
			if r.IntN(6) < chancesInSix {
				l.Block([]int{from}, to, drawFirewall(r))
			}
		}
	}
}

// drawFirewall chooses between a firewall that silently drops packets, and a firewall that rejects connections.
func drawFirewall(r *rand.Rand) simnet.Firewall { return cluster.OneOf(r, simnet.Drop, simnet.Reject) }
