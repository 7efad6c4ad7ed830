package kvstore

import (
	"fmt"
	"strings"

	"dbdb/raft"
	"dbdb/tests/study/learn/lab"
)

func init() { lab.Register("executeOnce", labExecuteOnce) }

// labRequest is a numbered request. Sessions 1 and 2 exist. Without a session, it deletes x.
type labRequest struct {
	session     raft.Index
	slot        int
	seq         uint64
	conditional bool // on x being absent
	keyed       bool // with an idempotency key, the same in all requests
	early       bool // keyed, with a position that is valid only in later entries
}

func labExecuteOnce(c *lab.Cases) {
	try := func(requests []labRequest) { c.Try(func(t *lab.Trial) { labTryRequests(t, requests) }) }
	first := labRequest{session: 1, seq: 1}
	lab.Sequences([]labRequest{first, {session: 1, seq: 2}, {session: 1, seq: 5}}, 4, try)
	lab.Sequences([]labRequest{first, {session: 1, seq: 2}, {session: 2, seq: 1}, {session: 1, slot: 1, seq: 1}, {session: 9, seq: 1}}, 3, try)
	lab.Sequences([]labRequest{first, {session: 1, seq: 2, conditional: true}, {}}, 4, try)
	// Every result of executeKeyed must be remembered, also one that is replayed or StalePosition.
	lab.Sequences([]labRequest{{session: 1, seq: 1, keyed: true}, {session: 2, seq: 1, keyed: true}, {session: 1, seq: 2, early: true}}, 3, try)
	lab.Sequences([]labRequest{first, {session: 1, seq: 1<<32 + 1}, {session: 1, seq: 1<<63 + 2}}, 3, try)
}

func labTryRequests(t *lab.Trial, requests []labRequest) {
	s := New()
	s.Apply(1, OpenSession())
	s.Apply(2, OpenSession())
	t.Given("The store is empty, and has the sessions 1 and 2.")
	latest := map[labRequest]uint64{} // by session and slot
	for k, request := range requests {
		i, slot := raft.Index(3+k), labRequest{session: request.session, slot: request.slot}
		cmd, text := request.encode()
		if request.session == 0 {
			t.Given("Entry %d: %s.", i, text)
			s.Apply(i, cmd)
			continue
		}
		var because string
		switch {
		case request.session > 2:
			because = "The session is unknown, so nobody knows whether this request was executed before. Do not execute it: return UnknownSession."
		case request.seq == latest[slot]:
			because = "This is a retry. Return the stored result unchanged, even if it was a failure, and do not execute it again (§8). So each execution must store its number and its result."
		case request.seq < latest[slot]:
			because = "This request is superseded: its slot has moved on to a higher number. Executing it now could overwrite a newer write. Return Superseded, and change nothing."
		default:
			because = "This number is higher than any before in its slot, so the request is new, even after a gap. Execute it once, with s.executeKeyed."
			latest[slot] = request.seq
		}
		var encoded []byte
		t.Call(fmt.Sprintf("Entry %d: %s.", i, text), func() { encoded = s.Apply(i, cmd) })
		result, _ := DecodeResult(i, encoded)
		value, at, _ := s.Get("x")
		t.See("returns", labResult(result), because)
		t.See("x is", fmt.Sprintf("%q, set at %d", value, at), because)
	}
	t.See("sessions", labSessions(s.sessions), "Each slot remembers the number and the result of its latest request, whatever the outcome, and s.sessions.use keeps the sessions in the order of their last use. All replicas must agree on both.")
}

func (r labRequest) encode() (cmd []byte, text string) {
	value := fmt.Sprintf("%d.%d.%d", r.session, r.slot, r.seq)
	c := Command{Session: r.session, Slot: r.slot, Seq: r.seq, Operations: []Operation{{Op: Set, Key: []byte("x"), Value: []byte(value), Conditional: r.conditional}}}
	text = fmt.Sprintf("Session %d, Slot %d, Seq %d sets x=%s", r.session, r.slot, r.seq, value)
	switch {
	case r.session == 0:
		c.Operations, text = []Operation{{Op: Del, Key: []byte("x")}}, "another client deletes x"
	case r.conditional:
		text += " if x is absent"
	case r.early:
		c.Idempotency, text = Idempotency{Window: 8, Position: 3, HasPosition: true}, text+", with idempotency key K, valid after entry 3"
	case r.keyed:
		c.Idempotency, text = Idempotency{Window: 8}, text+", with idempotency key K"
	}
	cmd, err := Encode(c)
	if err != nil {
		panic(err)
	}
	return cmd, text
}

func labSessions(all sessions) string {
	var texts []string
	for _, s := range all {
		text := fmt.Sprint(s.id)
		for number, last := range s.slots {
			if last != (slot{}) {
				text += fmt.Sprintf(" (slot %d: seq %d, result %s)", number, last.seq, labResult(last.result))
			}
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func labResult(r Result) string {
	names := map[Outcome]string{Done: "Done", ConditionFailed: "ConditionFailed", UnknownSession: "UnknownSession", Superseded: "Superseded", Refused: "Refused", StalePosition: "StalePosition"}
	text := fmt.Sprintf("{Outcome %s, Index %d", names[r.Outcome], r.Index)
	if r.Replayed {
		text += ", Replayed"
	}
	return text + "}"
}
