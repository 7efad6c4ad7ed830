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

var levelFlag = flag.String("level", "", "explore these levels, with commas between them, or all")

// TestExplore visits every state of the levels that take no more than seconds, or of those that are
// named.
func TestExplore(t *testing.T) {
	names, progress := *levelFlag, io.Writer(os.Stdout)
	if names == "" {
		names, progress = "even,elections,pre-vote,commands,crash,alone,add,reads", io.Discard
	}
	chosen := slices.DeleteFunc(slices.Clone(Levels), func(l Level) bool {
		return names != "all" && !slices.Contains(strings.Split(names, ","), l.Name)
	})
	if names != "all" {
		require.Len(t, chosen, 1+strings.Count(names, ","), "unknown level in %q", names)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	levels := make(chan Level)
	var searches sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		searches.Go(func() {
			for l := range levels {
				if script := Explore(ctx, l, progress); script != "" {
					fmt.Printf("A state of %v breaks a safety property. This script leads there:\n\n%s\nTo play it in the browser:\n\n%s\n", l, script, play.ParseScript(script).Playground())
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

func TestPathToALeaderIsTheShortest(t *testing.T) {
	x := newExplorer(Level{Voters: 3, Terms: 2, InFlight: 2})
	x.visit(x.first(), 0)
	for k := 0; ; k++ {
		for _, next := range x.next(x.visited[k].cluster) {
			if x.servers.all[next.servers[0]].State == raft.Leader {
				require.Equal(t, []string{
					"cluster 3",
					"timeout n1",
					"deliver RequestVote n1->n2 term=2",
					"deliver RequestVoteReply n2->n1 term=2",
				}, lines(x.script(x.path(k, next))))
				return
			}
			x.visit(next.cluster, k)
		}
	}
}

func lines(script string) []string {
	return strings.Split(strings.TrimSuffix(script, "\n----\n"), separator)
}

// States that differ only in the names of servers have one hash.
func TestRenamedStatesAreVisitedOnce(t *testing.T) {
	x := newExplorer(Level{Voters: 3, Terms: 3, InFlight: 2})
	after := func(places ...uint8) uint64 {
		c := x.first()
		for _, place := range places {
			_, violation, possible := x.happen(&c, event{kind: timeout, place: place})
			require.True(t, possible)
			require.NoError(t, violation)
		}
		return x.hash(&c)
	}
	assert.Equal(t, after(0), after(1))
	assert.Equal(t, after(0, 1), after(2, 0))
	assert.NotEqual(t, after(0), after())
	assert.NotEqual(t, after(0), after(0, 0))
}

func TestEachPropertyCanBreak(t *testing.T) {
	log := func(terms ...raft.Term) (entries []raft.Entry) {
		for k, term := range terms {
			entries = append(entries, raft.Entry{Index: raft.Index(k + 1), Term: term})
		}
		return entries
	}
	is := func(state raft.State, term raft.Term, commit raft.Index, log []raft.Entry) *server {
		return &server{Status: raft.Status{ID: "n1", State: state, Term: term, CommitIndex: commit}, log: log}
	}
	h := &history{leaders: []raft.NodeID{"", "", "n2", ""}, committed: []commitment{{log(1)[0], 1}}}
	elect := func(term raft.Term) error {
		_, err := h.after(is(raft.Candidate, term, 0, nil), is(raft.Leader, term, 0, nil))
		return err
	}
	commit := func(term raft.Term) error {
		_, err := h.after(is(raft.Follower, 3, 0, log(term)), is(raft.Follower, 3, 1, log(term)))
		return err
	}
	match := func(terms ...raft.Term) error {
		return logsMatch(is(raft.Follower, 3, 0, log(1, 2, 3)), is(raft.Follower, 3, 0, log(terms...)))
	}
	for _, c := range []struct{ broken, kept error }{
		{elect(2), elect(3)},
		{commit(2), commit(1)},
		{match(1, 1, 3), match(1, 1, 2)},
		{h.isComplete(is(raft.Leader, 2, 0, log(2))), h.isComplete(is(raft.Leader, 2, 0, log(1, 2)))},
		{appendsOnly(is(raft.Leader, 2, 0, log(1, 2)), is(raft.Leader, 2, 0, log(1))), appendsOnly(is(raft.Leader, 2, 0, log(1)), is(raft.Leader, 2, 0, log(1, 2)))},
	} {
		assert.Error(t, c.broken)
		assert.NoError(t, c.kept)
	}
}
