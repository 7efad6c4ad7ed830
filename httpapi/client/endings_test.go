package client_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
)

// This test checks that every call returns in time, and with a truthful error, however it is cut short. An ending is an
// event that cuts calls short, such as a cancellation or a lost quorum. A moment is how far a call has come when the
// ending strikes. A cell is one combination of a call, an ending and a moment.
//
// endings_calls_test.go lists the calls, endings_ways_test.go lists the endings, and endings_scene_test.go runs the
// cells. This file compares each cell's outcome with the client's documentation and with the contents of the store.
func TestEveryCallMeetsEveryEnding(t *testing.T) {
	for _, e := range endings {
		t.Run(e.name, func(t *testing.T) {
			t.Parallel()
			var cells []*endingCell
			synctest.Test(t, func(t *testing.T) { cells = playEnding(t, e) })
			for _, c := range cells {
				t.Run(c.call.name+"/"+string(c.moment), c.check)
			}
		})
	}
}

func TestEveryPublicCallHasARow(t *testing.T) {
	var public []string
	for _, receiver := range []reflect.Type{
		reflect.TypeFor[*client.Client](), reflect.TypeFor[*client.Lease](), reflect.TypeFor[*client.Tx](),
	} {
		for method := range receiver.Methods() {
			public = append(public, receiver.Elem().Name()+"."+method.Name)
		}
	}
	listed := slices.Clone(methodsWithoutRequest)
	for _, call := range endingCalls {
		listed = append(listed, call.methods...)
	}
	slices.Sort(listed)
	assert.ElementsMatch(t, public, slices.Compact(listed), "add the method to endingCalls or to methodsWithoutRequest")
}

// check asserts that the cell's call returned at the right time, and reported its outcome truthfully.
func (c *endingCell) check(t *testing.T) {
	assert.True(t, c.hasReachedMoment, "the call was not at its moment when the ending struck")
	assert.Empty(t, c.leaks, "requests reached the foreign cluster")
	assert.LessOrEqual(t, c.returned, c.latestReturn()+latency, "the call returned too late: %v", c.err)
	assert.GreaterOrEqual(t, c.returned, c.struck-latency, "the call returned before the ending struck: %v", c.err)
	c.checkStore(t)
	if c.err != nil {
		c.checkKind(t)
		c.checkReason(t)
	}
}

// isInterrupted reports whether the ending tells the call to stop, rather than making its requests fail.
func (c *endingCell) isInterrupted() bool {
	if c.call.takesNoContext {
		return slices.Contains(c.ending.reasons, client.ErrClosed)
	}
	return len(c.ending.reasons) > 0
}

// latestReturn returns the time, from the start of the scene, by which the call must have returned.
func (c *endingCell) latestReturn() time.Duration {
	// A call may be in a backoff when RetryTimeout passes, or have just begun an attempt.
	const backoff = 400 * time.Millisecond
	switch {
	case c.isInterrupted():
		return c.struck + c.call.cleanup
	case c.call.limit != 0:
		return c.began + c.call.limit
	}
	noticed := c.struck
	if c.moment == whileWaiting {
		noticed += c.call.patience
	}
	return noticed + endingRetryTimeout + backoff + c.ending.attemptTime + c.call.cleanup
}

// checkStore compares what the call said about its write with what the store did.
func (c *endingCell) checkStore(t *testing.T) {
	switch {
	case c.call.effect == nil:
		assert.NotErrorIs(t, c.err, client.ErrOutcomeUnknown, "only a write can have an unknown outcome")
	case c.call.isRegistration:
		assert.False(t, c.hasEffectLater, "the key has neither been deleted nor expired")
	case c.err == errNoVerdict: // The call has made no claim about its write.
	case c.err == nil:
		assert.True(t, c.hasEffectAtReturn, "the call succeeded without an effect")
	case errors.Is(c.err, client.ErrOutcomeUnknown):
		assert.True(t, c.hasSentWrite, "the outcome is unknown, but no write was sent: %v", c.err)
	default:
		assert.False(t, c.hasEffectAtReturn, "the error promises no effect, but the write was applied: %v", c.err)
		assert.False(t, c.hasEffectLater, "the error promises no effect, but the write was applied later: %v", c.err)
	}
}

// checkKind checks which sentinel errors the call's error matches. All requests in the table are valid, and their
// preconditions hold, so only ErrOutcomeUnknown and ErrUnavailable can be right.
func (c *endingCell) checkKind(t *testing.T) {
	if c.err == errNoVerdict {
		return
	}
	for _, kind := range []error{client.ErrRejected, client.ErrConditionFailed, client.ErrNotFound} {
		assert.NotErrorIs(t, c.err, kind)
	}
	isUnknown := errors.Is(c.err, client.ErrOutcomeUnknown)
	isUnavailable := errors.Is(c.err, client.ErrUnavailable)
	switch {
	case c.call.isLock && isUnknown:
		assert.True(t, isUnavailable, "Lock is safe to repeat, so its error must match ErrUnavailable: %v", c.err)
	case isUnknown || isUnavailable:
		assert.NotEqual(t, isUnknown, isUnavailable, "want ErrOutcomeUnknown or ErrUnavailable, not both: %v", c.err)
	default:
		assert.True(t, c.isInterrupted(), "the error matches neither ErrOutcomeUnknown nor ErrUnavailable: %v", c.err)
	}
	if c.ending.isBrief && !c.call.hasOneAttempt {
		t.Errorf("the call failed, although a retry would have succeeded: %v", c.err)
	}
}

// checkReason checks that the error names what interrupted the call, and nothing else.
func (c *endingCell) checkReason(t *testing.T) {
	// The client's timeout for a silent node and the timeout of Release also match context.DeadlineExceeded.
	mayTimeOut := c.returned-c.began >= endingSilence || c.call.takesNoContext
	for _, reason := range []error{
		context.Canceled, context.DeadlineExceeded, client.ErrClosed, client.ErrLeaseLost, client.ErrLeaseExpired,
	} {
		switch {
		case c.isInterrupted() && slices.Contains(c.ending.reasons, reason):
			assert.ErrorIs(t, c.err, reason)
			if errors.Is(c.err, client.ErrOutcomeUnknown) {
				assert.ErrorContains(t, c.err, reason.Error(), "the message must say what interrupted the call")
			}
		case reason != context.DeadlineExceeded || !mayTimeOut:
			assert.NotErrorIs(t, c.err, reason)
		}
	}
	const blamesNode = "no response from .*: (context canceled|client closed|.*lease)"
	assert.NotRegexp(t, blamesNode, c.err, "the message blames the node for an interruption")
	if own, ok := errors.AsType[*client.Error](c.err); ok {
		assert.NotContains(t, []string{"condition_failed", "permission_denied"}, own.Code,
			"errors.As finds the error of another request: %v", c.err)
	}
}
