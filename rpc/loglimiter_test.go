package rpc

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLastingTroubleIsLoggedOnceAMinute(t *testing.T) {
	l := newLogLimiter()
	start := time.Now()
	lines := 0
	for s := range 180 {
		_, ok := l.allow("host", "refused", start.Add(time.Duration(s)*time.Second))
		if ok {
			lines++
		}
	}
	assert.Equal(t, 3, lines)
}

func TestNewTroubleIsLoggedAfterTenSecondsWithACountOfTheSuppressed(t *testing.T) {
	l := newLogLimiter()
	start := time.Now()
	_, ok := l.allow("host", "a", start)
	assert.True(t, ok)
	for range 7 {
		_, ok = l.allow("host", "b", start.Add(logInterval-1))
		assert.False(t, ok)
	}
	suppressed, ok := l.allow("host", "b", start.Add(logInterval))
	assert.True(t, ok)
	assert.Equal(t, 7, suppressed)
}

func TestLimiterRemembersABoundedNumberOfHosts(t *testing.T) {
	l := newLogLimiter()
	start := time.Now()
	for i := range 10 * maxLogKeys {
		l.allow(fmt.Sprint(i), "garbage", start)
	}
	assert.Len(t, l.keys, maxLogKeys)
	_, ok := l.allow("another", "garbage", start.Add(logRepeatInterval))
	assert.True(t, ok, "old hosts make room")
}
