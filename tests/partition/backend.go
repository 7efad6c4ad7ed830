package partition

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
)

// backend runs a cluster's nodes, which are numbered from 0, and injects faults into them.
type backend interface {
	addr(node int) string // of its HTTP port
	log(node int) string  // of all its runs; an unexpected exit adds an ERROR line

	// dial and credentials are for clients.
	dial(ctx context.Context, addr string) (net.Conn, error)
	credentials() credentials
	// startOtherCluster starts a single node that no fault affects, and returns its address.
	startOtherCluster() string

	start(node int)
	kill(node int)
	stop(node int) // gracefully
	wipe(node int) // deletes the data of a node that is down
	pause(node int, paused bool)
	hangDisk(node int, hung bool)
	// setLinks changes all links between nodes at one instant. It never cuts clients off.
	setLinks(links)
}

func nodeName(node int) string { return fmt.Sprint("node", node+1) }

// links[from][to] is the percentage of packets that a link drops.
type links [][]int

func newLinks(nodes int) links {
	l := make(links, nodes)
	for k := range l {
		l[k] = make([]int, nodes)
	}
	return l
}

func (l links) String() string {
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

func (l links) cut(from, to []int) {
	for _, f := range from {
		for _, t := range to {
			l[f][t] = 100
		}
	}
}

func (l links) separate(a, b []int) {
	l.cut(a, b)
	l.cut(b, a)
}
