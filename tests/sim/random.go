package sim

import "math/rand/v2"

// This file holds the simulator's random numbers. They all derive from the run's seed, so adding,
// removing or reordering a draw changes what a seed does from then on.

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

// Read fills p with random bytes. It implements io.Reader, and never fails.
func (r randomStream) Read(p []byte) (int, error) {
	for k := range p {
		p[k] = byte(r.Uint32())
	}
	return len(p), nil
}

// oneIn returns true with probability 1/n.
func (r randomStream) oneIn(n int) bool { return r.IntN(n) == 0 }

// twoInThree returns true with probability 2/3.
func (r randomStream) twoInThree() bool { return !r.oneIn(3) }

// drawFrom returns one of choices at random. Callers repeat a choice to make it more likely.
func (r randomStream) drawFrom[T any](choices ...T) T { return choices[r.IntN(len(choices))] }

// shuffleSlice puts the elements of s in random order.
func (r randomStream) shuffleSlice[T any](s []T) {
	r.Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] })
}

// perMille returns true with probability n/1000. If n is 0, it draws nothing, so a fault that is
// disabled leaves the stream as it is.
func (r randomStream) perMille(n int) bool { return n > 0 && r.IntN(1000) < n }

// bitMask returns a byte in which one random bit is set.
func (r randomStream) bitMask() byte { return 1 << r.IntN(8) }

// between returns a number in [low, high].
func (r randomStream) between(low, high int64) int64 { return low + r.Int64N(high-low+1) }

// exponential returns a roughly exponentially distributed number with the given mean, capped at
// about ten times the mean. It avoids floats, because their rounding differs between machines.
//
// An exponential wait outlasts each further half-life with probability 1/2. So exponential tosses a
// coin for each whole half-life, and then adds a uniformly drawn part of the last half-life.
func (r randomStream) exponential(mean int64) int64 {
	if mean <= 0 {
		return 0
	}
	const maxHalfLives = 14
	halfLife := mean*7/10 + 1 // This approximates mean × ln 2, and is never 0.
	total := int64(0)
	for range maxHalfLives {
		if !r.oneIn(2) {
			break
		}
		total += halfLife
	}
	return total + r.Int64N(halfLife)
}
