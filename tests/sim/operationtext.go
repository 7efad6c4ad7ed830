package sim

import (
	"fmt"

	"dbdb/kvstore"
)

// This file describes the clients' operations and their results in words, for transcripts, traces
// and failures.

// String describes the request, as in "set x=1 at n2".
func (op *operation) String() string {
	var text string
	switch op.kind {
	case opSet:
		text = "set " + op.key + "=" + op.value
		if op.ttl > 0 {
			text += fmt.Sprintf(" for %d s", op.ttl)
		}
	case opDel:
		text = "del " + op.key
	case opGet:
		text = "get " + op.key
	case opRenew:
		text = "renew " + op.key
	case opOpenSession:
		text = "open a session"
	}
	if op.conditional {
		text += fmt.Sprintf(" if its index is %d", op.ifIndex)
	}
	if op.session.id > 0 {
		text += fmt.Sprintf(", number %d of session %d", op.session.seq, op.session.id)
	}
	if op.node != nil {
		text += " at " + string(op.node.id)
	}
	return text
}

// withResult describes the request and its result, as in "set x=1 at n2: done at 4".
func (op *operation) withResult() string { return op.String() + ": " + op.resultText() }

// resultText describes an operation's result, as far as the client knows it.
func (op *operation) resultText() string {
	switch {
	case op.result.Outcome != kvstore.Done: // Done is the zero value, so the store has reported a failure.
		return outcomeNames[op.result.Outcome]
	case op.outcome == outcomeRejected:
		return "not done"
	case op.outcome == outcomeUnknown && op.serverSaidUnknown:
		return "outcome unknown"
	case op.outcome == outcomeUnknown:
		return "no answer"
	case op.kind == opGet:
		return choose(op.value == "", "nothing there", op.value)
	case op.kind == opRenew:
		return choose(op.result.Index == 0, "nothing there", "done")
	}
	return fmt.Sprintf("done at %d", op.result.Index)
}

// outcomeText describes a result of the state machine, as in "done with index 4, replayed".
func outcomeText(r kvstore.Result) string {
	return fmt.Sprintf("%s with index %d%s", outcomeNames[r.Outcome], r.Index, choose(r.Replayed, ", replayed", ""))
}

var outcomeNames = map[kvstore.Outcome]string{
	kvstore.Done:            "done",
	kvstore.ConditionFailed: "condition failed",
	kvstore.UnknownSession:  "unknown session",
	kvstore.Superseded:      "superseded",
	kvstore.Refused:         "refused",
	kvstore.StalePosition:   "stale position",
}
