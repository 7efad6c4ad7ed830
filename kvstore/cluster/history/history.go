// Package history keeps recent events and ten minutes of metrics for all nodes, in memory. Every node
// holds a copy, so a node's history survives its restart and is available while it is down.
package history

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/kvstore/api"
)

const (
	// Length is how many seconds are remembered.
	Length = 600
	// maxEvents is how many events of a node are remembered, however old they are: so many that follow
	// a rule of Raft, and so many others. Warnings of a long night must not replace its elections.
	maxEvents = 200
	// maxText bounds the text of an event.
	maxText = 400
	// goesOn is how long an event that is logged again counts as the same one.
	goesOn = 2 * time.Minute
)

// Second is what a node did in one second.
type Second struct {
	At    int64  `json:"at"` // in seconds since 1970
	State string `json:"state"`
	Term  uint64 `json:"term"`
	// Requests of this node's own clients. Failed ones were refused, or their outcome is unknown.
	Writes uint32 `json:"writes,omitempty"`
	Reads  uint32 `json:"reads,omitempty"`
	Failed uint32 `json:"failed,omitempty"`
	// 99 % of the writes, reads and fsyncs took at most so many microseconds.
	WriteTime uint32 `json:"writeTime,omitempty"`
	ReadTime  uint32 `json:"readTime,omitempty"`
	SyncTime  uint32 `json:"syncTime,omitempty"`
}

// Newest returns the newest n transitions of the core and the newest n other events, in their order.
func Newest[E interface{ IsRaft() bool }](events []E, n int) []E {
	count := map[bool]int{}
	for _, e := range events {
		count[e.IsRaft()]++
	}
	return slices.DeleteFunc(events, func(e E) bool {
		count[e.IsRaft()]--
		return count[e.IsRaft()] >= n
	})
}

// Part is what is known of one node, in the order of time.
type Part struct {
	Seconds []Second    `json:"seconds"`
	Events  []api.Event `json:"events"`
}

// Memory has a part for each node, by its name.
type Memory struct {
	self  string
	mu    sync.Mutex
	nodes map[string]Part
	noted map[string]int64 // when an event was last logged, by its first word
}

// New returns the memory of a node.
func New(self string) *Memory {
	return &Memory{self: self, nodes: map[string]Part{}, noted: map[string]int64{}}
}

// Add remembers a second of this node. Seconds after it are from before its clock was set back.
// They would hide the next ones.
func (m *Memory) Add(s Second) {
	m.mu.Lock()
	for name, n := range m.nodes {
		n.Seconds = slices.DeleteFunc(n.Seconds, func(other Second) bool { return other.At > s.At })
		m.nodes[name] = n
	}
	m.mu.Unlock()
	m.Learn(m.self, Part{Seconds: []Second{s}}, 0)
}

// Note remembers an event of this node. What is logged again and again, such as a warning that
// repeats every few seconds, is one event: it must not replace those that led to it. It is the
// same if the last event with the same first word was.
func (m *Memory) Note(e api.Event) {
	e.Text = e.Text[:min(len(e.Text), maxText)]
	m.mu.Lock()
	defer m.mu.Unlock()
	own, word := m.nodes[m.self], firstWord(e.Text)
	maps.DeleteFunc(m.noted, func(_ string, at int64) bool { return e.At-at >= goesOn.Microseconds() })
	_, recent := m.noted[word]
	m.noted[word] = e.At
	for _, last := range slices.Backward(own.Events) {
		if firstWord(last.Text) != word {
			continue
		}
		if last.Text == e.Text && last.Term == e.Term && recent {
			return
		}
		break
	}
	own.add(e)
	m.nodes[m.self] = own
}

func firstWord(text string) string {
	word, _, _ := strings.Cut(text, " ")
	return word
}

// add inserts an event in its place.
func (p *Part) add(e api.Event) {
	k, found := slices.BinarySearchFunc(p.Events, e, func(a, b api.Event) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Text, b.Text))
	})
	if !found {
		p.Events = Newest(slices.Insert(p.Events, k, e), maxEvents)
	}
}

// Learn remembers what another node said of itself, or of a third one. That node's clock differs
// from ours by shift. To learn the same again changes nothing.
func (m *Memory) Learn(name string, p Part, shift time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.nodes[name]
	for _, s := range p.Seconds {
		s.At += int64(shift / time.Second)
		if k, known := secondAt(n.Seconds, s.At); !known {
			n.Seconds = slices.Insert(n.Seconds, k, s)
		}
	}
	n.Seconds = slices.Delete(n.Seconds, 0, max(0, len(n.Seconds)-Length))
	for _, e := range p.Events {
		e.At += shift.Microseconds()
		n.add(e)
	}
	m.nodes[name] = n
}

// Part returns what is known of a node since a time.
func (m *Memory) Part(name string, since time.Time) Part {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.nodes[name]
	second, _ := secondAt(n.Seconds, since.Unix())
	event, _ := slices.BinarySearchFunc(n.Events, since.UnixMicro(), func(e api.Event, at int64) int { return cmp.Compare(e.At, at) })
	return Part{append([]Second{}, n.Seconds[second:]...), append([]api.Event{}, n.Events[event:]...)}
}

// secondAt returns the place of a second, and whether it is there.
func secondAt(seconds []Second, at int64) (place int, known bool) {
	return slices.BinarySearchFunc(seconds, at, func(s Second, at int64) int { return cmp.Compare(s.At, at) })
}

// Keep forgets the nodes with other names.
func (m *Memory) Keep(names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.nodes, func(name string, _ Part) bool { return name != m.self && !slices.Contains(names, name) })
}
