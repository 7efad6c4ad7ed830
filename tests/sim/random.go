package sim

import "math/rand/v2"

// This file holds the simulator's random numbers.

// A run derives several random streams from its seed. Each start of a server gets its own stream,
// so that a script can leave out one server without changing the election timeouts of the others.
const (
	profileStream uint64 = iota
	worldStream
	serverStreams // the first of the servers' streams
)

// randomStream is one seeded stream of random numbers.
type randomStream struct{ *rand.Rand }

func newRandomStream(seed, stream uint64) randomStream {
	return randomStream{rand.New(rand.NewPCG(seed, stream))}
}

// Read implements io.Reader.
func (c randomStream) Read(p []byte) (int, error) {
	for k := range p {
		p[k] = byte(c.Uint32())
	}
	return len(p), nil
}

// oneIn returns true with probability 1/n.
func (c randomStream) oneIn(n int) bool { return c.IntN(n) == 0 }

// drawFrom returns one of choices at random. Callers repeat a choice to make it more likely.
func drawFrom[T any](c randomStream, choices ...T) T { return choices[c.IntN(len(choices))] }

// perMille returns true with probability n/1000.
func (c randomStream) perMille(n int) bool { return n > 0 && c.IntN(1000) < n }

// between returns a number in [low, high].
func (c randomStream) between(low, high int64) int64 { return low + c.Int64N(high-low+1) }

// exponential returns a roughly exponentially distributed number with the given mean, capped at
// about ten times the mean. It avoids floats, because their rounding differs between machines.
func (c randomStream) exponential(mean int64) int64 {
	if mean <= 0 {
		return 0
	}
	half := mean*7/10 + 1 // the median, which is mean × ln 2
	total := int64(0)
	for steps := 0; steps < 14 && c.oneIn(2); steps++ {
		total += half
	}
	return total + c.Int64N(half)
}
