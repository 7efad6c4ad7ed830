package main

import "dbdb/tests/learn/lab"

// gradeTogether fails the solution that breaks a cluster, and repeats without it. If none does so alone, all fail.
func gradeTogether(j *judge, w *workbook, grades []*grade, passing lab.Solutions) {
	for len(passing) > 0 {
		progress("Running your solutions together, under faults …")
		found, err := j.run(lab.Job{Solutions: passing, Schedules: thoroughSchedules, Chapter: w.reached()})
		if found == nil && err == nil {
			return
		}
		for _, g := range grades {
			if g.Status == passed && (err != nil || found.Exercise == "" || found.Exercise == g.Exercise) {
				g.fail(found, err, w.reached())
				delete(passing, g.Exercise)
			}
		}
	}
}
