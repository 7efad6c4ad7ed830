package explore

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"dbdb/raft"
	"dbdb/tests/sim/play"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file runs the model checker on the production core, and tests the search itself.

var levelFlag = flag.String("level", "", "explore these levels, with commas between them, or all")

// quickLevels names the levels that take only seconds.
const quickLevels = "even,elections,pre-vote,commands,crash,alone,add,reads"

// TestExplore checks that no reachable state breaks a safety property. It searches the levels that -level
// names, or else the quick levels, one per CPU. The first counterexample stops all searches.
func TestExplore(t *testing.T) {
	names := *levelFlag
	var progress io.Writer = os.Stdout
	if names == "" {
		names = quickLevels
		progress = io.Discard
	}
	chosen := levelsNamed(t, names)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	levels := make(chan Level)
	var searches sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		searches.Go(func() {
			for l := range levels {
				counterexample := Explore(ctx, l, progress)
				if counterexample != "" {
					printCounterexample(l, counterexample)
					t.Fail()
					stop()
				}
			}
		})
	}
	for _, l := range chosen {
		levels <- l
	}
	close(levels)
	searches.Wait()
}

// levelsNamed parses the value of -level.
func levelsNamed(t *testing.T, list string) []Level {
	if list == "all" {
		return Levels
	}
	names := strings.Split(list, ",")
	var chosen []Level
	for _, l := range Levels {
		if slices.Contains(names, l.Name) {
			chosen = append(chosen, l)
		}
	}
	require.Len(t, chosen, len(names), "unknown level in %q", list)
	return chosen
}

func printCounterexample(l Level, script string) {
	const format = "A state of %v breaks a safety property. This script leads there:\n\n%s\n" +
		"To play it in the browser:\n\n%s\n"
	fmt.Printf(format, l, script, play.ParseScript(script).Playground())
}

func TestPathToALeaderIsTheShortest(t *testing.T) {
	x := newExplorer(Level{Voters: 3, Terms: 2, InFlight: 2})
	electsN1 := func(next transition) bool { return x.servers.get(next.servers[0]).State == raft.Leader }

	path := x.searchFor(electsN1)

	want := []string{
		"cluster 3",
		"timeout n1",
		"deliver RequestVote n1->n2 term=2",
		"deliver RequestVoteReply n2->n1 term=2",
	}
	assert.Equal(t, want, commandsOf(x.script(path)))
}

// searchFor searches as Explore does, and returns the path to the first transition that is a goal.
func (x *explorer) searchFor(isGoal func(transition) bool) []transition {
	x.enqueue(x.initialState(), initialIndex)
	for k := 0; ; k++ {
		for _, next := range x.next(x.states[k].cluster) {
			if isGoal(next) {
				return x.path(k, next)
			}
			x.enqueue(next.cluster, k)
		}
	}
}

func TestRenamedStatesAreVisitedOnce(t *testing.T) {
	x := newExplorer(Level{Voters: 3, Terms: 3, InFlight: 2})
	hashAfterTimeouts := func(servers ...raft.NodeID) uint64 {
		c := x.initialState()
		for _, id := range servers {
			_, possible, violation := x.apply(&c, event{kind: timeout, at: uint8(indexOf(id))})
			require.True(t, possible)
			require.NoError(t, violation)
		}
		return x.hash(&c)
	}
	assert.Equal(t, hashAfterTimeouts("n1"), hashAfterTimeouts("n2"))
	assert.Equal(t, hashAfterTimeouts("n1", "n2"), hashAfterTimeouts("n3", "n1"))
	assert.NotEqual(t, hashAfterTimeouts("n1"), hashAfterTimeouts())
	assert.NotEqual(t, hashAfterTimeouts("n1"), hashAfterTimeouts("n1", "n1"))
}
