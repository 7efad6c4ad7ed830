package explore

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"dbdb/raft"
	"dbdb/tests/sim/play"

	"github.com/stretchr/testify/require"
)

// The driver does with a core what a server does with it: any path, played as a script on real
// replicas, logs and disks, leads to the same state.
func TestPathsCanBePlayed(t *testing.T) {
	for _, l := range Levels {
		l.Reads = false // a replica repeats its read after an election, which the model does not
		x, rnd := newExplorer(l), rand.New(rand.NewPCG(1, 2))
		for range 20 {
			path, state := x.wander(rnd, 60)
			script := x.script(path)
			p := &play.Player{}
			for _, line := range lines(script) {
				answer := p.Do(line)
				require.False(t, play.HadNoEffect(answer), "%s: %s: %s\n%s", l.Name, line, answer, script)
			}
			require.Equal(t, x.status(state), p.Do("status"), "%s:\n%s", l.Name, script)
		}
	}
}

// A real leader answers a read as the model does. The model finds that answer stale if it is told
// that more was committed.
func TestReadCanBePlayed(t *testing.T) {
	x := newExplorer(Level{Voters: 3, Terms: 2, InFlight: 1, Reads: true, Crashes: 1})
	x.visit(x.first(), 0)
	for k := 0; ; k++ {
		c := x.visited[k].cluster
		if r := x.histories.all[c.history].read; r.from != "" {
			r.committed = 3 // the leader's first entry, at 2, is the last
			x.transitions = nil
			x.tryAnswer(c, r)
			if len(x.transitions) > 0 {
				stale := x.transitions[0]
				require.ErrorContains(t, stale.violation, "the read index 2")
				p := &play.Player{}
				for _, line := range lines(x.script(x.path(k, stale))) {
					p.Do(line)
				}
				require.Contains(t, p.Do("messages"), "ReadIndexReply from 2")
				return
			}
		}
		for _, next := range x.next(c) {
			x.visit(next.cluster, k)
		}
	}
}

func (x *explorer) wander(rnd *rand.Rand, steps int) (path []transition, c cluster) {
	c = x.first()
	for range steps {
		if next := x.next(c); len(next) > 0 {
			t := next[rnd.IntN(len(next))]
			path, c = append(path, t), t.cluster
		}
	}
	return path, c
}

// status is what the command of that name prints.
func (x *explorer) status(c cluster) (text string) {
	for _, n := range c.servers[:x.level.servers()] {
		s := x.servers.all[n]
		vote, last, members := "none", "0@0", "no members known"
		if s.VotedFor != "" {
			vote = string(s.VotedFor)
		}
		if s.LastIndex > 0 {
			last = fmt.Sprint(s.log[s.LastIndex-1])
		}
		for k, m := range s.Configuration.Members {
			if k == 0 {
				members = "members"
			}
			if m.Role == raft.Voter {
				members += " " + string(m.ID)
			} else {
				members += " (" + string(m.ID) + ")"
			}
		}
		text += fmt.Sprintf("%s@%d %v, vote %s, last %s, commit %d, applied %d", s.ID, s.Term, s.State, vote, last, s.CommitIndex, s.LastApplied)
		if s.RemovedAt > 0 {
			text += fmt.Sprintf(", removed at %d", s.RemovedAt)
		}
		text += ", " + members + "\n"
	}
	return text
}
