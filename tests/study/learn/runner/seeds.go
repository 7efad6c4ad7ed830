package main

import (
	"fmt"

	"dbdb/tests/sim"
	"dbdb/tests/study/learn/lab"
)

// simulate runs seeds of the simulator exactly as make sim does, and returns the first failure, or nil.
// Like make sim with a student's code, it does not require that the seeds hit all coverage marks.
func simulate(job lab.Job) *lab.Finding {
	lab.Use(job.Solutions)
	for k := range job.Seeds {
		seed := job.FirstSeed + uint64(k)
		lab.Begin()
		lab.Note(fmt.Sprintf("The simulator runs seed %d: %s", seed, lab.ReplayCommand(seed)))
		lab.Printed()                        // This discards what the solutions printed during the previous seed.
		fmt.Println(lab.ReplayCommand(seed)) // The judge needs this line if a solution ends the process.
		failure := sim.Run(sim.Options{Seed: seed}).Failure
		if failure != nil {
			f := &lab.Finding{Seed: seed}
			addViolation(f, failure)
			addReason(f, failure)
			return f
		}
	}
	return nil
}
