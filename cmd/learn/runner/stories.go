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

// storySteps are the choices. N and M are servers, L is the likely leader, OTHERS are the remaining servers, and V is
// a new value. A choice's chance is proportional to how often it is listed.
var storySteps = []string{
	"timeout N; settle", "timeout N; settle", "timeout N; settle", "timeout N; deliver; deliver", "timeout N",
	"set L x=V; settle", "set L x=V; settle", "set L x=V", "set L x=V; deliver ->N",
	"heartbeat L; settle", "heartbeat L", "settle", "deliver ->N", "deliver N->", "repeat ->N", "drop",
	"cut N M", "cut N OTHERS", "cut L OTHERS", "reconnect", "reconnect; heartbeat L; settle",
	"crash N; start N", "crash N; start N", "crash L", "start N", "slow N", "slow N; set L x=V; settle",
	"get L x; settle", "get N x", "get N x; settle",
	"remove N at L", "remove N at L; settle", "remove N at L; deliver ->M",
}

// storySizes are the choices for the number of servers.
var storySizes = []int{3, 3, 3, 3, 4, 5}

// storyLength is the number of commands after which a story takes no further step.
const storyLength = 24

// story returns the story of a seed, with the concepts up to a chapter.
func story(seed uint64, chapter int) play.Script {
	random := rand.New(rand.NewPCG(seed, 2))
	servers := storySizes[random.IntN(len(storySizes))]
	cluster := fmt.Sprint("cluster ", servers)
	if chapter >= introducedIn["compacting"] && random.IntN(2) == 0 {
		cluster += " compacting=(n1, n2)"
	}
	script := play.Script{cluster, "timeout n1", "settle"}
	leader := 1
	removals := 0
	for value := 1; len(script) < storyLength; value++ {
		n := 1 + random.IntN(servers)
		m := 1 + (n+random.IntN(servers-1))%servers // This is any server but n.
		choice := storySteps[random.IntN(len(storySteps))]
		if chapterOf(play.Script{choice}) > chapter {
			continue
		}
		if strings.HasPrefix(choice, "remove") {
			removals++
			if removals >= servers { // One server must remain.
				continue
			}
		}
		if strings.HasPrefix(choice, "timeout") {
			leader = n // The last candidate is likely to lead.
		}
		subject := n
		if strings.Contains(choice, "L") {
			subject = leader
		}
		placeholders := strings.NewReplacer(
			"N", serverName(n),
			"M", serverName(m),
			"L", serverName(leader),
			"OTHERS", serversExcept(subject, servers),
			"V", fmt.Sprint(value),
		)
		commands := strings.Split(placeholders.Replace(choice), "; ")
		script = append(script, commands...)
	}
	return script
}

func serverName(number int) string { return fmt.Sprint("n", number) }

func serversExcept(excluded, servers int) string {
	var names []string
	for k := 1; k <= servers; k++ {
		if k != excluded {
			names = append(names, serverName(k))
		}
	}
	return strings.Join(names, " ")
}
