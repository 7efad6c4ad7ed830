package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"io"

	"dbdb/raft"
)

// This file hashes the events of a run and prints them. A first reading can skip it.

// traceRecord is one event in the trace. It has a fixed size, because allocating for every event
// would cost more than the rest of the run.
type traceRecord struct {
	at         int64
	what       string
	detail     bool // whether the event is printed only with Options.All
	kind       messageKind
	node, peer *node
	values     [3]uint64
	event      raft.Event // set if the event is a transition of the core
}

func (r traceRecord) String() string {
	s := fmt.Sprintf("%4d.%06d", r.at/second, r.at%second)
	if r.event.Rule != "" {
		return fmt.Sprintf("%s %v", s, r.event)
	}
	if r.node != nil {
		s += fmt.Sprintf(" %v", r.node)
	}
	s += " " + r.what
	if r.peer != nil {
		s += fmt.Sprintf(" %v", r.peer)
	}
	if r.kind != noMessage {
		s += " " + messageNames[r.kind]
	}
	if r.values != [3]uint64{} {
		s += fmt.Sprintf(" %d", r.values)
	}
	return s
}

// traceEvent adds an event to the trace. The server n may be nil. At most three values are kept.
func (w *world) traceEvent(what string, n *node, values ...uint64) {
	r := traceRecord{at: w.now, what: what, node: n}
	copy(r.values[:], values)
	w.trace.add(r)
}

// traceDetail adds a frequent event to the trace. The event is printed only with Options.All.
func (w *world) traceDetail(what string, n *node, values ...uint64) {
	r := traceRecord{at: w.now, what: what, detail: true, node: n}
	copy(r.values[:], values)
	w.trace.add(r)
}

// traceMessage adds an event about a message to the trace. It is printed only with Options.All.
func (w *world) traceMessage(what string, m messageKind, n, peer *node, packet []byte) {
	r := traceRecord{at: w.now, what: what, detail: true, kind: m, node: n, peer: peer}
	r.values[0] = checksum(packet)
	w.trace.add(r)
}

// tailLength is the number of recent events that a Failure shows.
const tailLength = 60

// trace hashes all events of a run, so that equal hashes prove that two runs were identical. It
// also remembers the most recent events, and can print events as they happen.
type trace struct {
	sum   hash.Hash
	buf   []byte                  // encoded events that are not hashed yet
	ring  [tailLength]traceRecord // the most recent events
	count int                     // number of events added to ring so far
	out   io.Writer               // where to print the events, or nil
	all   bool                    // whether to print the frequent events too
}

func newTrace(out io.Writer, all bool) *trace { return &trace{sum: sha256.New(), out: out, all: all} }

func (t *trace) add(r traceRecord) {
	t.addToHash(r)
	if r.what == tickText {
		return
	}
	t.ring[t.count%tailLength] = r
	t.count++
	if t.out != nil && (t.all || !r.detail) {
		fmt.Fprintln(t.out, r)
	}
}

// tickText is the text of a tick in the trace. Ticks are hashed, but never printed.
const tickText = "ticks"

// addToHash adds r to the hash.
func (t *trace) addToHash(r traceRecord) {
	b := binary.LittleEndian.AppendUint64(t.buf, uint64(r.at))
	b = append(b, r.what...)
	b = append(b, byte(r.kind), placeOf(r.node), placeOf(r.peer))
	for _, v := range r.values {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	if e := r.event; e.Rule != "" {
		b = append(b, e.Rule...)
		b = append(b, e.Node...)
		b = append(b, e.Peer...)
		b = append(b, byte(e.State))
		for _, v := range [...]uint64{uint64(e.Term), uint64(e.Index), uint64(e.Of)} {
			b = binary.LittleEndian.AppendUint64(b, v)
		}
	}
	t.buf = b
	if len(b) > 4096 {
		t.flush()
	}
}

func placeOf(n *node) byte {
	if n == nil {
		return 0
	}
	return byte(n.place + 1)
}

func (t *trace) flush() {
	t.sum.Write(t.buf)
	t.buf = t.buf[:0]
}

// hash returns the hash of all events so far.
func (t *trace) hash() string {
	t.flush()
	return hex.EncodeToString(t.sum.Sum(nil))
}

// tail returns the last events, oldest first.
func (t *trace) tail() []traceRecord {
	var records []traceRecord
	for i := max(0, t.count-tailLength); i < t.count; i++ {
		records = append(records, t.ring[i%tailLength])
	}
	return records
}
