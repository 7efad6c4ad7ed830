package lab

import "strings"

const (
	// searchEvents bounds the search for a shorter failure. Unlike real time, it gives the same result on any machine.
	searchEvents = 150_000
	// fewEvents is short enough to read.
	fewEvents = 100
)

// shortest tries the later seeds, and gives up on each one as soon as it is not much shorter than the best. A seed that
// fails in time is an ordinary seed, which -seed repeats.
func shortest(best Result) Result {
	if best.IsStall || best.HasExited || best.dependsOnRealTime() {
		return best
	}
	job := seedsJob(best.Part, best.Seed+1, batchSize)
	for spent := 0; best.Events > fewEvents || best.isHarmless(); {
		job.MaxEvents = best.Events * 3 / 4
		if best.isHarmless() {
			job.MaxEvents = 0
		}
		for _, r := range runWorker(job) {
			job.Seed++
			spent += max(r.Events, fewEvents)
			if r.Rule == best.Rule && !r.isHarmless() && !r.HasExited {
				best = r
			}
			if spent > searchEvents || r.dependsOnRealTime() {
				return best
			}
		}
	}
	return best
}

// isHarmless reports whether a failure hides why its rule exists. With two servers, Figure 8 always does.
func (r Result) isHarmless() bool { return strings.Contains(r.Explanation, harmlessRemark) }

func (r Result) dependsOnRealTime() bool { return r.Rule == hangRule || r.Rule == memoryRule }
