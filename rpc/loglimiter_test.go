package rpc

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// These tests pass the time to the logLimiter as an argument, so they never wait.

func TestRepeatedFailureIsLoggedOnceAMinute(t *testing.T) {
	const minutes = 3
	limiter := newLogLimiter()
	began := time.Now()

	lines := 0
	for elapsed := time.Duration(0); elapsed < minutes*time.Minute; elapsed += time.Second {
		_, allowed := limiter.allow("host", "refused", began.Add(elapsed))
		if allowed {
			lines++
		}
	}

	assert.Equal(t, minutes, lines)
}

func TestDifferentFailureIsLoggedAfterTheIntervalWithASuppressedCount(t *testing.T) {
	const earlyAttempts = 7
	limiter := newLogLimiter()
	began := time.Now()
	_, allowed := limiter.allow("host", "refused", began)
	assert.True(t, allowed, "the first failure must be logged")

	for range earlyAttempts {
		_, allowed = limiter.allow("host", "timed out", began.Add(logInterval-time.Nanosecond))
		assert.False(t, allowed, "a failure within the interval must be suppressed")
	}

	suppressed, allowed := limiter.allow("host", "timed out", began.Add(logInterval))
	assert.True(t, allowed, "a different failure after the interval must be logged")
	assert.Equal(t, earlyAttempts, suppressed)
}

func TestLimiterRemembersABoundedNumberOfHosts(t *testing.T) {
	limiter := newLogLimiter()
	began := time.Now()

	for i := range 10 * maxLogKeys {
		limiter.allow(fmt.Sprint("host", i), "garbage", began)
	}
	assert.Len(t, limiter.keys, maxLogKeys)

	_, allowed := limiter.allow("new host", "garbage", began.Add(logRepeatInterval))
	assert.True(t, allowed, "stale hosts must make room for a new host")
}
