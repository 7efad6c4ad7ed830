package main

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"dbdb/tests/sim/play"
)

// A story is a short random script of coarse steps: a whole election, a write, a partition. The
// schedules of package play move one message at a time and reach more states, but what fails in a
// story shrinks to a few steps.

// storySteps are the choices. N and M are servers, L is the likely leader, and V is a new value. A choice's chance is
// proportional to how often it is listed.
var storySteps = []string{
	"timeout N; settle", "timeout N; settle", "timeout N; settle", "timeout N; deliver; deliver", "timeout N",
	"set L x=V; settle", "set L x=V; settle", "set L x=V", "set L x=V; deliver ->N",
	"heartbeat L; settle", "heartbeat L", "settle", "deliver ->N", "deliver N->", "repeat ->N", "drop",
	"cut N M", "cut N OTHERS", "cut L OTHERS", "reconnect", "reconnect; heartbeat L; settle",
	"crash N; start N", "crash N; start N", "crash L", "start N", "slow N", "slow N; set L x=V; settle",
	"get L x; settle", "get N x", "get N x; settle",
	"remove N at L", "remove N at L; settle", "remove N at L; deliver ->M",
}

// story returns the story of a seed, with the concepts up to a chapter.
func story(seed uint64, chapter int) play.Script {
	r := rand.New(rand.NewPCG(seed, 2))
	servers := []int{3, 3, 3, 3, 4, 5}[r.IntN(6)]
	script := play.Script{fmt.Sprint("cluster ", servers), "timeout n1", "settle"}
	if chapter >= introducedIn["compacting"] && r.IntN(2) == 0 {
		script[0] += " compacting=(n1, n2)"
	}
	leader, removed := 1, 0 // the last candidate is likely to lead
	for value := 1; len(script) < 24; value++ {
		n := 1 + r.IntN(servers)
		m, others := 1+(n+r.IntN(servers-1))%servers, ""
		step := storySteps[r.IntN(len(storySteps))]
		if strings.HasPrefix(step, "remove") {
			removed++
		}
		if chapterOf(play.Script{step}) > chapter || strings.HasPrefix(step, "remove") && removed >= servers {
			continue
		}
		if strings.HasPrefix(step, "timeout") {
			leader = n
		}
		for k := 1; k <= servers; k++ {
			if k != n && strings.Contains(step, "N") || k != leader && strings.Contains(step, "L") {
				others += fmt.Sprintf(" n%d", k)
			}
		}
		step = strings.NewReplacer(" OTHERS", others, "N", fmt.Sprint("n", n), "M", fmt.Sprint("n", m), "L", fmt.Sprint("n", leader), "V", fmt.Sprint(value)).Replace(step)
		script = append(script, strings.Split(step, "; ")...)
	}
	return script
}
