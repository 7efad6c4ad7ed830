// Package sim is a deterministic simulator. The production core, replica, WAL, RPC encoding, key-value
// store and sessions run on a simulated disk, network and clock, in one goroutine. All randomness
// comes from one seed, so a seed reproduces its run on any machine.
//
// A run has two phases. The first injects faults (chosen in profile.go): messages are lost, delayed,
// duplicated and reordered; networks partition; servers crash, stop, pause, join and leave; disks fail,
// fill up, lose unsynced data and corrupt synced data. Then all faults end, and the cluster
// must recover in time (liveness). Safety properties are checked after each step; checks.go lists them.
//
//	make sim SEEDS=2000                               many seeds
//	go test ./tests/sim -run TestSim -seed=8412 -v    one seed again, event by event; -all: also messages and disk writes
//	go test ./tests/play -run TestRecordings -from=8412 -seeds=1    a failing seed as the shortest script
//
// A Stage is a cluster driven step by step by a script; see package play.
package sim
