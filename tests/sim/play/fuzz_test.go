package play

import (
	"math/rand/v2"
	"testing"
)

// This file lets Go's fuzzer steer the generator of random scripts (schedule.go).

// FuzzSchedule is like TestSchedules, but the fuzzer's input makes the choices in place of a random generator.
func FuzzSchedule(f *testing.F) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		input := make([]byte, 500)
		for k := range input {
			input[k] = byte(r.IntN(256))
		}
		f.Add(input)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newSchedule(new(Player), &choices{data}, nil)
		failure := s.play()
		if failure != nil {
			report(t, s.script, failure, "Found by fuzzing.", "")
		}
	})
}

// choices are the bytes of a fuzzer's input, one for each choice. When they are used up, each
// further choice is 0.
type choices struct{ left []byte }

func (c *choices) isExhausted() bool { return len(c.left) == 0 }

// IntN scales the next byte to a number below n.
func (c *choices) IntN(n int) int {
	if len(c.left) == 0 {
		return 0
	}
	b := c.left[0]
	c.left = c.left[1:]
	return int(b) * n / 256
}
