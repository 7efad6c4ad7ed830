package nemesis

import (
	"math/rand/v2"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/simnet"
)

func isolate(l cluster.Links, s []int, _ *rand.Rand) { l.Separate(s[:1], s[1:]) }

// partitions are the ways to cut links. Each gets the nodes in random order, with the victim first.
var partitions = []struct {
	name string
	draw func(l cluster.Links, order []int, r *rand.Rand)
}{
	{"partition: %s is isolated", isolate},
	{"one-way partition: %s receives nothing", func(l cluster.Links, s []int, _ *rand.Rand) { l.Cut(s[1:], s[:1]) }},
	{"one-way partition: %s sends nothing", func(l cluster.Links, s []int, _ *rand.Rand) { l.Cut(s[:1], s[1:]) }},
	{"partition: %s is in the minority", func(l cluster.Links, s []int, _ *rand.Rand) { l.Separate(s[:len(s)/2], s[len(s)/2:]) }},
	{"partial partition: %s bridges two halves", func(l cluster.Links, s []int, _ *rand.Rand) { l.Separate(s[1:1+len(s)/2], s[1+len(s)/2:]) }},
	{"partial partition: %s is in a ring", func(l cluster.Links, s []int, _ *rand.Rand) { // with only three nodes, this isolates each node
		for k := range s {
			l.Separate(s[k:k+1], s[(k+2)%len(s):][:1])
		}
	}},
	{"random one-way cuts, around %s", func(l cluster.Links, s []int, r *rand.Rand) { degrade(l, s, 100, r) }},
	{"random lossy links, around %s", func(l cluster.Links, s []int, r *rand.Rand) { degrade(l, s, 2+r.IntN(20), r) }},
	{"firewall: no node can connect to %s", blockVictim},
}

func drawFirewall(r *rand.Rand) simnet.Firewall { return cluster.OneOf(r, simnet.Drop, simnet.Reject) }

func blockVictim(l cluster.Links, order []int, r *rand.Rand) {
	l.Block(order[1:], order[0], drawFirewall(r))
}

// blockAtRandom blocks about two thirds of the connections to the victim, and a sixth of the other connections.
func blockAtRandom(l cluster.Links, order []int, r *rand.Rand) {
	for from := range l {
		for to := range l {
			sixths := 1
			if to == order[0] {
				sixths = 4
			}
			if r.IntN(6) < sixths {
				l.Block([]int{from}, to, drawFirewall(r))
			}
		}
	}
}

// degrade adds packet loss to one of the victim's links, and to about a third of all other links.
func degrade(l cluster.Links, order []int, percent int, r *rand.Rand) {
	l[order[0]][order[1]].Loss = percent
	for from := range l {
		for to := range l {
			if from != to && r.IntN(3) == 0 {
				l[from][to].Loss = percent
			}
		}
	}
}
