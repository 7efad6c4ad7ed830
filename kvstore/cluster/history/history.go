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

// This file stores the samples and events of all nodes. Read it first.

const (
	// Length is how many samples are kept for each node. A node takes one sample a second.
	Length = 600
	// maxEvents is how many Raft events are kept for each node, however old they are. Other events
	// have a separate limit of the same size, so that a flood of warnings cannot evict elections.
	maxEvents = 200
	// maxText limits the text of an event, in bytes.
	maxText = 400
	// repeatWindow is the time within which an identical event counts as a repeat. See Memory.Note.
	repeatWindow = 2 * time.Minute
)

// Second is a sample: one node's state and requests during one second.
type Second struct {
	// Requests counts only the requests of the node's own clients.
	api.Requests
	State    string `json:"state"`
	Term     uint64 `json:"term"`
	SyncTime uint32 `json:"syncTime,omitempty"` // the P99 latency of an fsync, in microseconds
}

// Part is the history of one node. Both lists are sorted by time, oldest first.
type Part struct {
	Seconds []Second    `json:"seconds"`
	Events  []api.Event `json:"events"`
}

// Memory holds the history of all nodes. It is safe for concurrent use.
type Memory struct {
	self string // the name of this node

	mu    sync.Mutex
	nodes map[string]Part // by node name
	// lastLogged maps a word to the time at which this node last logged an event that starts with
	// the word. The times are Unix times in microseconds.
	lastLogged map[string]int64
}

// New returns an empty Memory for the node with the name self.
func New(self string) *Memory {
	return &Memory{self: self, nodes: map[string]Part{}, lastLogged: map[string]int64{}}
}

// Add records a sample of this node.
func (m *Memory) Add(s Second) {
	m.dropSamplesAfter(s.At)
	m.Learn(m.self, Part{Seconds: []Second{s}}, 0)
}

// dropSamplesAfter drops all nodes' samples that lie in the future, as they do after this node's
// clock was set back. Learn never overwrites a sample, so they would block the new samples.
func (m *Memory) dropSamplesAfter(now int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, part := range m.nodes {
		part.Seconds = slices.DeleteFunc(part.Seconds, func(s Second) bool { return s.At > now })
		m.nodes[name] = part
	}
}

// Note records an event of this node, unless the event is a repeat. Otherwise a warning that is
// logged every few seconds would evict the events that explain it.
//
// Note compares the event with the latest event that starts with the same word, which is usually a
// node's name. The event is a repeat if both have the same text and term, and an event with that
// first word was logged in the last two minutes.
func (m *Memory) Note(e api.Event) {
	e.Text = e.Text[:min(len(e.Text), maxText)]
	word := firstWord(e.Text)

	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.lastLogged, func(_ string, at int64) bool { return e.At-at >= repeatWindow.Microseconds() })
	_, isRecent := m.lastLogged[word]
	m.lastLogged[word] = e.At

	own := m.nodes[m.self]
	previous, found := own.lastEventStartingWith(word)
	if isRecent && found && previous.Text == e.Text && previous.Term == e.Term {
		return
	}
	own.addEvent(e)
	m.nodes[m.self] = own
}

func (p *Part) lastEventStartingWith(word string) (api.Event, bool) {
	for _, e := range slices.Backward(p.Events) {
		if firstWord(e.Text) == word {
			return e, true
		}
	}
	return api.Event{}, false
}

func firstWord(text string) string {
	word, _, _ := strings.Cut(text, " ")
	return word
}

// addEvent inserts an event in time order, unless an event with the same time and text is present.
func (p *Part) addEvent(e api.Event) {
	k, found := slices.BinarySearchFunc(p.Events, e, func(a, b api.Event) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Text, b.Text))
	})
	if found {
		return
	}
	p.Events = slices.Insert(p.Events, k, e)
	p.Events = Newest(p.Events, maxEvents)
}

// Newest returns the newest n Raft events and the newest n other events. The events must be sorted
// oldest first, and they keep that order. Newest modifies the slice.
func Newest[E interface{ IsRaft() bool }](events []E, n int) []E {
	remaining := map[bool]int{} // how many events of each kind DeleteFunc has yet to visit
	for _, e := range events {
		remaining[e.IsRaft()]++
	}
	return slices.DeleteFunc(events, func(e E) bool {
		remaining[e.IsRaft()]--
		return remaining[e.IsRaft()] >= n
	})
}

// Learn merges p into the history of the named node. It adds shift to the times in p, to convert
// them from the sender's clock to this node's clock. Learn is idempotent.
func (m *Memory) Learn(name string, p Part, shift time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	part := m.nodes[name]
	for _, s := range p.Seconds {
		s.At += int64(shift / time.Second)
		k, found := searchSamples(part.Seconds, s.At)
		if !found {
			part.Seconds = slices.Insert(part.Seconds, k, s)
		}
	}
	excess := max(0, len(part.Seconds)-Length)
	part.Seconds = slices.Delete(part.Seconds, 0, excess)
	for _, e := range p.Events {
		e.At += shift.Microseconds()
		part.addEvent(e)
	}
	m.nodes[name] = part
}

// Part returns a copy of the named node's history, starting at since.
func (m *Memory) Part(name string, since time.Time) Part {
	m.mu.Lock()
	defer m.mu.Unlock()
	part := m.nodes[name]
	firstSample, _ := searchSamples(part.Seconds, since.Unix())
	firstEvent, _ := slices.BinarySearchFunc(part.Events, since.UnixMicro(), func(e api.Event, at int64) int {
		return cmp.Compare(e.At, at)
	})
	// The lists are never nil, so that JSON encodes an empty list as [].
	return Part{
		Seconds: append([]Second{}, part.Seconds[firstSample:]...),
		Events:  append([]api.Event{}, part.Events[firstEvent:]...),
	}
}

// searchSamples returns the position of the sample with this time, or where it would be inserted.
func searchSamples(samples []Second, at int64) (position int, found bool) {
	return slices.BinarySearchFunc(samples, at, func(s Second, at int64) int { return cmp.Compare(s.At, at) })
}

// Keep drops the history of every node except this node and the named nodes.
func (m *Memory) Keep(names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.nodes, func(name string, _ Part) bool { return name != m.self && !slices.Contains(names, name) })
}
