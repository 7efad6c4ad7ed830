package cluster

import (
	"hash/crc32"
	"math/rand/v2"
)

// Each seed has these independent streams of random numbers.
const (
	worldStream = iota
	ScheduleStream
	NemesisStream
	machineStream
	DataStream
)

// Stream returns one of the streams of a seed.
func Stream(seed, number uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, number)) }

// OneOf draws one of the choices.
func OneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// PartStream gives a part its own random numbers, so that it keeps its choices when another part is left out.
func PartStream(seed uint64, part string) *rand.Rand {
	return Stream(seed, uint64(crc32.ChecksumIEEE([]byte(part))))
}
