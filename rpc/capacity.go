package rpc

import "time"

// This file estimates how fast a link is, for rules 2 and 4 of flow.go.
//
// Two transmissions that leave together form a pair. The second waits while the link carries the
// first, so their acks arrive as far apart as the link needs for the second. That interval does not
// depend on the round trip. Pairs need no extra traffic: when a full window grows, one ack makes room
// for two fragments.

const (
	// maxPairInterval is the longest time between two transmissions that count as leaving together.
	maxPairInterval = time.Millisecond
	// recentPairs is about how many pairs make up the estimate. A single pair says little, because
	// jitter spreads some acks and bunches others.
	recentPairs = 12
)

// capacity estimates the speed of a link as bytes divided by took. Both are sums over the recent pairs.
type capacity struct {
	bytes float64
	took  time.Duration

	previousSentAt time.Time // when the previously acknowledged transmission was sent
}

// measure must see every acknowledged transmission, with the time since the previous ack.
func (c *capacity) measure(acked transmission, ackInterval time.Duration) {
	isSecondOfPair := acked.sentAt.Sub(c.previousSentAt) < maxPairInterval
	c.previousSentAt = acked.sentAt
	if !isSecondOfPair {
		return
	}
	// Both sums fade, so that the estimate follows a link whose speed changes.
	c.bytes -= c.bytes / recentPairs
	c.took -= c.took / recentPairs
	c.bytes += float64(acked.bytes)
	c.took += ackInterval
}

// timeFor returns how long the link needs for the given number of bytes. Before the first pair, it
// returns 0: the window has then hardly grown, and is too small to cause a long queue.
func (c *capacity) timeFor(bytes int64) time.Duration {
	if c.bytes == 0 {
		return 0
	}
	return time.Duration(float64(c.took) * float64(bytes) / c.bytes)
}
