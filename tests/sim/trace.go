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

// This file hashes the events of a run and prints them.

// traceRecord is one event as it is hashed. It has a fixed size, because allocating for every event
// would cost more than the rest of the run.
type traceRecord struct {
	at         int64
	what       string
	kind       messageKind
	node, peer *node
	values     [3]uint64
	event      raft.Event // set if the event is a transition of the core
}

// hashEvent adds an event to the hash. The server n may be nil. At most three values are kept.
func (w *world) hashEvent(what string, n *node, values ...uint64) {
	r := traceRecord{at: w.now, what: what, node: n}
	copy(r.values[:], values)
	w.trace.add(r)
}

// hashMessage adds an event about a message to the hash.
func (w *world) hashMessage(what string, m messageKind, n, peer *node, packet []byte) {
	r := traceRecord{at: w.now, what: what, kind: m, node: n, peer: peer}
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

// traceEvent hashes and prints an event whose values make sense at the end of its text.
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

// traceDetail is like traceEvent for a frequent event, which is printed only with Options.All.
func (w *world) traceDetail(what string, n *node, values ...uint64) {
	if w.options.All {
		w.traceEvent(what, n, values...)
	} else {
		w.hashEvent(what, n, values...)
	}
}

// traceLoss hashes the loss of a packet, and prints it with Options.All.
func (w *world) traceLoss(m messageKind, from, to *node) {
	w.hashMessage("the network loses", m, from, to, nil)
	if w.options.All {
		// The network does not look into packets, so it cannot tell which ones carry entries.
		label := strings.Replace(messageNames[m], "AppendEntries", "AppendEntries/Heartbeat", 1)
		w.printf("%s ⇥ %s  %s", from.id, to.id, label)
	}
}

// trace hashes all events of a run, so that equal hashes prove that two runs were identical.
type trace struct {
	sum hash.Hash
	buf []byte // encoded events that are not hashed yet
}

func newTrace() *trace { return &trace{sum: sha256.New()} }

func (t *trace) add(r traceRecord) {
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
