package partition

import (
	"bytes"
	"fmt"
	"sync"
)

// backend runs a cluster's nodes, which are numbered from 0, and injects faults into them.
type backend interface {
	addr(node int) string // of its HTTP port
	log(node int) string  // of all its runs

	start(node int)
	kill(node int)
	stop(node int) // gracefully, if the backend can
	wipe(node int) // deletes the data of a node that is down
	pause(node int, paused bool)
	hangDisk(node int, hung bool)
	// setLinks changes all links between nodes at one instant. Clients are never cut off.
	setLinks(links)
}

func nodeName(node int) string { return fmt.Sprint("node", node+1) }

// links has, as links[from][to], the percentage of packets that are dropped.
type links [][]int

func newLinks(nodes int) links {
	l := make(links, nodes)
	for k := range l {
		l[k] = make([]int, nodes)
	}
	return l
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

// logBuffer is written by a node and read by the test.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
