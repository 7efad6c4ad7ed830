package rpc

import (
	"net"
	"sync"
	"time"
)

// uplink is what all connections of one server share. Its router keeps what arrives within half a second,
// and TCP waits with the rest. The connections of simnet do not compete for bandwidth.
type uplink struct {
	mu             sync.Mutex
	bytesPerSecond int       // 0 is without a limit
	burstBytes     int       // the size of a token bucket: after a pause, this many bytes leave at once
	free           time.Time // when all that was sent has left
}

// shape changes the uplink's speed and its token bucket.
func (u *uplink) shape(bytesPerSecond, burstBytes int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bytesPerSecond = bytesPerSecond
	u.burstBytes = burstBytes
}

// send returns when the bytes have left.
func (u *uplink) send(bytes int) time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.bytesPerSecond == 0 {
		return time.Now()
	}
	for time.Until(u.free) > 500*time.Millisecond {
		wait := time.Until(u.free) - 500*time.Millisecond
		u.mu.Unlock() // virtual time stands still while somebody waits for a lock
		time.Sleep(wait)
		u.mu.Lock()
	}
	earliestStart := time.Now().Add(-u.timeFor(u.burstBytes))
	u.free = later(u.free, earliestStart).Add(u.timeFor(bytes))
	return later(u.free, time.Now())
}

func (u *uplink) timeFor(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(u.bytesPerSecond)
}

// carry takes bytes from one connection to another, over an uplink and then after a delay.
func carry(from, to net.Conn, u *uplink, delay time.Duration) {
	type piece struct {
		due  time.Time
		data []byte
	}
	inFlight := make(chan piece, 1<<16)
	go func() {
		defer close(inFlight)
		for {
			buf := make([]byte, 4096)
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			inFlight <- piece{u.send(n).Add(delay), buf[:n]}
		}
	}()
	for p := range inFlight {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data)
	}
	to.Close()
}
