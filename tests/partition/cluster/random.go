package cluster

import (
	"hash/crc32"
	"math/rand/v2"
)

// This file derives independent streams of random numbers from one seed. With a single generator, one more draw in one
// place would change every later choice, and a failure would vanish whenever the run was simplified.

// These are the numbers of a seed's streams. Renumbering them changes the run of every seed.
const (
	worldStream     = iota // draws the run's configuration
	FaultListStream        // draws the list of faults to inject
	NemesisStream          // makes the choices of the nemesis, which injects the faults
	machineStream          // decides how the simulated disks behave, and how nodes crash
	DataStream             // shapes the data that the workloads use
)

// Stream returns a generator for one of a seed's numbered streams. Equal arguments give equal random numbers.
func Stream(seed, number uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, number)) }

// PartStream returns a generator for one named part of a run, such as a single fault. The part then makes the same
// choices when other parts are left out, as happens while the suite searches for the smallest run that still fails.
func PartStream(seed uint64, part string) *rand.Rand {
	number := crc32.ChecksumIEEE([]byte(part))
	return Stream(seed, uint64(number))
}

// OneOf draws one of the choices. To make a choice more likely, list it several times.
func OneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// oneIn returns true with a probability of 1/n.
func oneIn(rng *rand.Rand, n int) bool { return rng.IntN(n) == 0 }
