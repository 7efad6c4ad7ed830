package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"strings"

	"dbdb/raft"
)

// This file hashes the events of a run and prints them. Equal hashes prove that two runs were
// identical, which is how the tests check that a seed reproduces its run.
//
// hashEvent and hashMessage only hash an event, and printf only prints it. traceEvent, traceDetail and
// traceLoss do both.

// traceRecord is one event as it is hashed. It has a fixed size, because allocating for every event
// would cost more than the rest of the run.
type traceRecord struct {
	at         int64
	what       string      // the event's name, such as "applies"
	kind       messageKind // set if the event is about a message
	node, peer *node       // the servers that the event concerns, or nil
	values     [3]uint64   // the event's details, such as an index
	event      raft.Event  // set if the event is a transition of the core
}

// hashEvent adds an event to the hash. The server n may be nil. At most three values are kept.
func (w *world) hashEvent(what string, n *node, values ...uint64) {
	r := traceRecord{at: w.now, what: what, node: n}
	copy(r.values[:], values)
	w.trace.add(r)
}

// hashMessage adds an event about a message to the hash.
func (w *world) hashMessage(what string, kind messageKind, n, peer *node, packet []byte) {
	r := traceRecord{at: w.now, what: what, kind: kind, node: n, peer: peer}
	r.values[0] = checksum(packet)
	w.trace.add(r)
}

// printf prints an event with its time, if the run is printed. The text is not hashed, so it can be
// reworded without changing the hash of any seed.
func (w *world) printf(format string, args ...any) {
	if out := w.options.Trace; out != nil {
		fmt.Fprintf(out, "%4d.%06d %s\n", w.now/second, w.now%second, fmt.Sprintf(format, args...))
	}
}

// traceEvent hashes an event, and prints it as the server, the text and the values. Two values are
// printed as a range, such as 3..7.
func (w *world) traceEvent(what string, n *node, values ...uint64) {
	w.hashEvent(what, n, values...)
	if w.options.Trace == nil {
		return
	}
	if n != nil {
		what = fmt.Sprintf("%v %s", n, what)
	}
	for k, v := range values {
		what += fmt.Sprint(choose(k == 0, " ", ".."), v)
	}
	w.printf("%s", what)
}

// traceDetail is like traceEvent, but prints the event only with Options.All. It is for frequent
// events.
func (w *world) traceDetail(what string, n *node, values ...uint64) {
	if w.options.All {
		w.traceEvent(what, n, values...)
	} else {
		w.hashEvent(what, n, values...)
	}
}

// traceLoss hashes the loss of a packet, and prints it with Options.All.
func (w *world) traceLoss(kind messageKind, from, to *node) {
	w.hashMessage("the network loses", kind, from, to, nil)
	if w.options.All {
		// The network does not look into packets, so it cannot tell whether a packet carries entries.
		label := strings.Replace(messageNames[kind], "AppendEntries", "AppendEntries/Heartbeat", 1)
		w.printf("%s ⇥ %s  %s", from.id, to.id, label)
	}
}

// trace is the running hash of a run's events.
type trace struct {
	sum hash.Hash
	buf []byte // encoded events that are not hashed yet
}

// traceBufferBytes is how many bytes a trace collects before it hashes them, which is faster than
// hashing each event.
const traceBufferBytes = 4096

func newTrace() *trace { return &trace{sum: sha256.New()} }

// add encodes an event for the hash. A change of the encoding changes the hash of every seed.
func (t *trace) add(r traceRecord) {
	b := binary.LittleEndian.AppendUint64(t.buf, uint64(r.at))
	b = append(b, r.what...)
	b = append(b, byte(r.kind), traceNumberOf(r.node), traceNumberOf(r.peer))
	for _, v := range r.values {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	isTransition := r.event.Rule != ""
	if isTransition {
		e := &r.event
		b = append(b, e.Rule...)
		b = append(b, e.Node...)
		b = append(b, e.Peer...)
		b = append(b, byte(e.State))
		for _, v := range [...]uint64{uint64(e.Term), uint64(e.Index), uint64(e.Of)} {
			b = binary.LittleEndian.AppendUint64(b, v)
		}
	}
	t.buf = b
	if len(b) > traceBufferBytes {
		t.flush()
	}
}

// traceNumberOf returns a server's number, which starts at 1, or 0 if n is nil.
func traceNumberOf(n *node) byte {
	if n == nil {
		return 0
	}
	return byte(n.number())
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
