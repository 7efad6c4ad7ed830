package cluster

import (
	"cmp"
	"fmt"
	"strings"

	"dbdb/tests/simnet"
)

// Links[from][to] is the link from one node to another.
type Links [][]Link

// Link is one direction between two nodes. It is healthy if it is the zero value.
type Link struct {
	// Loss is the percentage of packets that the link drops, including the replies to the other node's requests.
	Loss int
	// Firewall blocks only the connections that are dialed in this direction.
	Firewall simnet.Firewall
}

// NewLinks returns healthy links.
func NewLinks(nodes int) Links {
	l := make(Links, nodes)
	for k := range l {
		l[k] = make([]Link, nodes)
	}
	return l
}

func (l Links) String() string {
	var faults []string
	for from := range l {
		for to, link := range l[from] {
			if link.Loss > 0 {
				faults = append(faults, fmt.Sprintf("%d→%d loses %d%%", from+1, to+1, link.Loss))
			}
			switch link.Firewall {
			case simnet.Drop:
				faults = append(faults, fmt.Sprintf("%d→%d drops connections", from+1, to+1))
			case simnet.Reject:
				faults = append(faults, fmt.Sprintf("%d→%d rejects connections", from+1, to+1))
			}
		}
	}
	return "faulty links: " + cmp.Or(strings.Join(faults, ", "), "none")
}

// Cut drops all packets in one direction.
func (l Links) Cut(from, to []int) {
	for _, f := range from {
		for _, t := range to {
			if f != t {
				l[f][t].Loss = 100
			}
		}
	}
}

// Separate drops all packets between two groups of nodes.
func (l Links) Separate(a, b []int) {
	l.Cut(a, b)
	l.Cut(b, a)
}

// Block keeps some nodes from connecting to a node. That node can still connect to them, and gets their replies.
func (l Links) Block(from []int, to int, firewall simnet.Firewall) {
	for _, f := range from {
		if f != to {
			l[f][to].Firewall = firewall
		}
	}
}
