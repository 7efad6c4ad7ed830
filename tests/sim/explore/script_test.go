package explore

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"dbdb/raft"
	"dbdb/tests/sim/play"

	"github.com/stretchr/testify/require"
)

// These tests compare the model with the real code around the core. They turn paths of the model into
// scripts, and play the scripts on real replicas with simulated disks.

// A random path must leave the real servers in the same state as the model's servers.
func TestPathsCanBePlayed(t *testing.T) {
	const pathsPerLevel, eventsPerPath = 20, 60
	for _, l := range Levels {
		l.Reads = false // A replica repeats its read after an election, but the model does not.
		x := newExplorer(l)
		random := rand.New(rand.NewPCG(1, 2))
		for range pathsPerLevel {
			path, end := x.randomPath(random, eventsPerPath)
			script := x.script(path)

			player := &play.Player{}
			for _, command := range commandsOf(script) {
				output := player.Do(command)
				require.False(t, play.HadNoEffect(output), "%s: %s: %s\n%s", l.Name, command, output, script)
			}

			require.Equal(t, x.status(end), player.Do("status"), "%s:\n%s", l.Name, script)
		}
	}
}

// A real leader must give the same read index as the model's leader.
func TestReadCanBePlayed(t *testing.T) {
	x := newExplorer(Level{Voters: 3, Terms: 2, InFlight: 1, Reads: true, Crashes: 1})

	// The leader's last entry is its no-op at index 2, so every read index is stale if 3 was committed.
	path := x.pathToStaleRead(3)
	answer := path[len(path)-1]
	require.ErrorContains(t, answer.violation, "the read index 2")

	player := &play.Player{}
	for _, command := range commandsOf(x.script(path)) {
		player.Do(command)
	}
	require.Contains(t, player.Do("messages"), "ReadIndexReply from 2")
}

// pathToStaleRead returns the shortest path that ends with a stale answer to a read. A correct core gives no
// such answer, so the search pretends that the given index was committed before the read.
func (x *explorer) pathToStaleRead(committed raft.Index) []transition {
	x.enqueue(x.initialState(), initialIndex)
	for k := 0; ; k++ {
		c := x.states[k].cluster
		request := x.histories.get(c.history).read
		if request.isSent() {
			request.committed = committed
			x.transitions = nil
			x.tryAnswer(c, request)
			if len(x.transitions) > 0 {
				return x.path(k, x.transitions[0])
			}
		}
		for _, next := range x.next(c) {
			x.enqueue(next.cluster, k)
		}
	}
}

// randomPath returns a path from the initial state, and the state at its end.
func (x *explorer) randomPath(random *rand.Rand, maxEvents int) (path []transition, end cluster) {
	end = x.initialState()
	for range maxEvents {
		choices := x.next(end)
		if len(choices) == 0 {
			break
		}
		chosen := choices[random.IntN(len(choices))]
		path = append(path, chosen)
		end = chosen.cluster
	}
	return path, end
}

// commandsOf splits the result of explorer.script into its commands.
func commandsOf(script string) []string {
	return strings.Split(strings.TrimSuffix(script, "\n----\n"), separator)
}

// status formats a state of the model as the script command status formats the real servers.
func (x *explorer) status(c cluster) (text string) {
	for _, h := range c.servers[:x.level.servers()] {
		s := x.servers.get(h)
		vote := "none"
		if s.VotedFor != "" {
			vote = string(s.VotedFor)
		}
		last := "0@0"
		if s.LastIndex > 0 {
			last = fmt.Sprint(s.log[s.LastIndex-1])
		}
		text += fmt.Sprintf("%s@%d %v, vote %s, last %s, commit %d, applied %d",
			s.ID, s.Term, s.State, vote, last, s.CommitIndex, s.LastApplied)
		if s.RemovedAt > 0 {
			text += fmt.Sprintf(", removed at %d", s.RemovedAt)
		}
		text += ", " + formatMembers(s.Configuration) + "\n"
	}
	return text
}

// formatMembers lists the members, with the learners in parentheses.
func formatMembers(c raft.Configuration) string {
	if len(c.Members) == 0 {
		return "no members known"
	}
	text := "members"
	for _, m := range c.Members {
		if m.Role == raft.Voter {
			text += " " + string(m.ID)
		} else {
			text += " (" + string(m.ID) + ")"
		}
	}
	return text
}
