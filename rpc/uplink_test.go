package rpc

import (
	"net"
	"sync"
	"time"
)

// This file models a link whose bandwidth several connections share. Package simnet cannot do that, because it
// gives each connection its own bandwidth.

const (
	// megabit is 1 Mbit/s, in bytes per second.
	megabit = 1_000_000 / 8
	// maxRouterQueue is how much data an uplink's router buffers, measured by the time that the data needs to leave.
	maxRouterQueue = 500 * time.Millisecond
)

// An uplink sends the outgoing data of all connections of a server through a single queue.
type uplink struct {
	mu             sync.Mutex
	bytesPerSecond int       // 0 means unlimited
	burstBytes     int       // the size of a token bucket: after a pause, this many bytes leave at once
	idleAt         time.Time // when all queued bytes will have left
}

func (u *uplink) setSpeed(bytesPerSecond int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bytesPerSecond = bytesPerSecond
}

func (u *uplink) setTokenBucket(burstBytes int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.burstBytes = burstBytes
}

// enqueue adds a packet to the queue, and returns the time at which the packet will have left. It blocks while
// the router's buffer is full, as a TCP sender would.
func (u *uplink) enqueue(packetBytes int) time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.bytesPerSecond == 0 {
		return time.Now()
	}
	for time.Until(u.idleAt) > maxRouterQueue {
		wait := time.Until(u.idleAt) - maxRouterQueue
		u.mu.Unlock() // Virtual time would stand still if another goroutine were waiting for the mutex.
		time.Sleep(wait)
		u.mu.Lock()
	}

	// A token bucket saves up idle time, so the packet is treated as if it had started to leave in the past.
	maxSavedTime := timeToSend(u.burstBytes, u.bytesPerSecond)
	startsAt := laterOf(u.idleAt, time.Now().Add(-maxSavedTime))
	u.idleAt = startsAt.Add(timeToSend(packetBytes, u.bytesPerSecond))
	return laterOf(u.idleAt, time.Now())
}

// forward copies data from src to dst. Each packet passes through the uplink, and then travels for the given
// delay. When src has ended and all packets have arrived, forward closes dst.
func (u *uplink) forward(src, dst net.Conn, delay time.Duration) {
	const (
		maxPacketBytes     = 4096
		maxPacketsInFlight = 1 << 16
	)
	type packet struct {
		arrivesAt time.Time
		data      []byte
	}
	inFlight := make(chan packet, maxPacketsInFlight)
	go func() {
		defer close(inFlight)
		for {
			buf := make([]byte, maxPacketBytes)
			n, err := src.Read(buf)
			if err != nil {
				return
			}
			leavesAt := u.enqueue(n)
			inFlight <- packet{arrivesAt: leavesAt.Add(delay), data: buf[:n]}
		}
	}()

	for p := range inFlight {
		time.Sleep(time.Until(p.arrivesAt))
		_, _ = dst.Write(p.data) // A packet for a closed connection is dropped.
	}
	dst.Close()
}

func timeToSend(bytes, bytesPerSecond int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(bytesPerSecond)
}

func laterOf(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}
