package cluster

import (
	"cmp"
	"fmt"
	"strings"
)

// Links[from][to] is the percentage of packets that a link drops.
type Links [][]int

// NewLinks returns links that drop nothing.
func NewLinks(nodes int) Links {
	l := make(Links, nodes)
	for k := range l {
		l[k] = make([]int, nodes)
	}
	return l
}

func (l Links) String() string {
	var losses []string
	for from := range l {
		for to, percent := range l[from] {
			if percent > 0 {
				losses = append(losses, fmt.Sprintf("%d→%d %d%%", from+1, to+1, percent))
			}
		}
	}
	return "links that lose packets: " + cmp.Or(strings.Join(losses, ", "), "none")
}

// Cut drops all packets in one direction.
func (l Links) Cut(from, to []int) {
	for _, f := range from {
		for _, t := range to {
			l[f][t] = 100
		}
	}
}

// Separate drops all packets between two groups of nodes.
func (l Links) Separate(a, b []int) {
	l.Cut(a, b)
	l.Cut(b, a)
}
