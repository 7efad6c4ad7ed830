// Package ports reserves TCP ports for tests. A reservation lasts across restarts of a node, and
// also excludes tests in other processes.
//
// This package is dbdb's own, and promises nothing to other programs.
package ports

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// The ports are below those that the system gives to outgoing connections, in blocks.
const lowest, ephemeral, perBlock = 16384, 32768, 512

var (
	mu    sync.Mutex
	block net.Listener // at the first port of this process's block, which keeps other processes out
	first int
	last  int
)

// Free returns an unused port. After a few hundred others, it may return the same one again.
func Free() int {
	mu.Lock()
	defer mu.Unlock()
	for block == nil {
		first = lowest + perBlock*rand.IntN((ephemeral-lowest)/perBlock)
		block = listen(first)
	}
	for {
		last = last%(perBlock-1) + 1
		if l := listen(first + last); l != nil {
			_ = l.Close()
			return first + last
		}
	}
}

// listen returns nil if another process has the port.
func listen(port int) net.Listener {
	l, err := net.Listen("tcp", net.JoinHostPort("localhost", strconv.Itoa(port)))
	if err != nil {
		return nil
	}
	return l
}
