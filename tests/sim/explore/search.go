package explore

import (
	"context"
	"fmt"
	"io"
	"time"

	"dbdb/raft"
)

// explorer searches one level.
type explorer struct {
	level     Level
	servers   table[*server]
	messages  table[*message]
	histories table[*history]
	outcomes  map[input]outcome

	visited     []visited // in the order in which they were found
	seen        map[uint64]struct{}
	transitions []transition // the result of next
}

// input is an event, and the number of the server to which it happens.
type input struct {
	server uint32
	event
}

// visited is a state, and the number of the one before it.
type visited struct {
	cluster
	before int32
}

func newExplorer(l Level) *explorer {
	r := l.renamings()
	return &explorer{
		level: l, servers: newTable[*server](r), messages: newTable[*message](r), histories: newTable[*history](r),
		outcomes: map[input]outcome{}, seen: map[uint64]struct{}{},
	}
}

// Explore visits every state of a level: those after one event, after two, and so on. If one breaks a
// property, it returns the shortest script that leads there.
func Explore(ctx context.Context, l Level, progress io.Writer) (script string) {
	x, began := newExplorer(l), time.Now()
	told := began
	x.visit(x.first(), 0)
	for k := 0; k < len(x.visited); k++ {
		for _, t := range x.next(x.visited[k].cluster) {
			if t.violation != nil {
				return fmt.Sprintf("# %v\n%s", t.violation, x.script(x.path(k, t)))
			}
			x.visit(t.cluster, k)
		}
		if k%1024 != 0 {
			continue
		}
		if ctx.Err() != nil {
			return ""
		}
		if time.Since(told) > 10*time.Second {
			told = time.Now()
			fmt.Fprintf(progress, "  %s: %d states visited, %d more found\n", l.Name, k, len(x.visited)-k)
		}
	}
	fmt.Fprintf(progress, "Every state of %v was visited: none breaks a safety property.\n  %s: complete, %d states, %.0f s\n",
		l, l.Name, len(x.visited), time.Since(began).Seconds())
	return ""
}

// visit adds a state to the list, unless it is there.
func (x *explorer) visit(c cluster, before int) {
	h := x.hash(&c)
	if _, known := x.seen[h]; !known {
		x.seen[h] = struct{}{}
		x.visited = append(x.visited, visited{c, int32(before)})
	}
}

// first is the cluster at its start: the log of each voter has the configuration.
func (x *explorer) first() (c cluster) {
	var members raft.Configuration
	for _, id := range ids[:x.level.Voters] {
		members.Members = append(members.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	for place := range x.level.servers() {
		s := &server{}
		if place < x.level.Voters {
			s.disk = raft.Restored{Term: 1, Entries: []raft.Entry{{Index: 1, Term: 1, Kind: raft.EntryConfiguration, Data: members.Encode()}}}
		}
		s.core = raft.New(x.level.config(place), s.disk)
		s.observe()
		c.servers[place] = x.serverNumber(s)
	}
	h := &history{leaders: make([]raft.NodeID, x.level.Terms+1)}
	c.history = x.histories.number(h, h.encode)
	return c
}
