package run

import (
	"errors"
	"fmt"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file checks one part of the guarantee "errors": an error of the Go client describes its own request, and does so
// unambiguously. Env.Record passes the error of each call here. The workloads check whether the error is also true.

// ErrSibling is the cause with which Env.CallContext cancels a call. It imitates an errgroup, which cancels a call with
// the error of a sibling call that has failed. If the Go client returned this cause, the application would conclude
// that the condition of its own write had failed, although the write may have taken effect.
var ErrSibling = fmt.Errorf("another call failed: %w", client.ErrConditionFailed)

// errorKinds are the errors that tell an application what its request did. They exclude each other.
var errorKinds = []error{
	client.ErrOutcomeUnknown,
	client.ErrUnavailable,
	client.ErrRejected,
	client.ErrConditionFailed,
	client.ErrNotFound,
}

// checkError reports a violation if the error of an operation comes from another call, or matches several errorKinds.
// A nil err passes.
func (e *Env) checkError(op history.Op, err error) {
	var matched []error
	for _, kind := range errorKinds {
		if errors.Is(err, kind) {
			matched = append(matched, kind)
		}
	}
	var summary string
	switch {
	case errors.Is(err, ErrSibling):
		summary = "a canceled call returned the error of another call"
	case len(matched) > 1:
		summary = fmt.Sprintf("one error matches all of %q", matched)
	default:
		return
	}
	e.Violate(verdict.WrongResult, history.Errors, summary, op.As("→ %v", err))
}
