package rpc

import (
	"maps"
	"sync"
	"time"
)

// This file keeps repeated connection failures from flooding the log.

const (
	// logInterval is the minimum time between two log lines with the same key (see logLimiter).
	logInterval = 10 * time.Second
	// logRepeatInterval replaces logInterval if the two lines also have the same text.
	logRepeatInterval = time.Minute
	// maxLogKeys bounds the memory of a logLimiter. Any host that connects can add a key.
	maxLogKeys = 256
)

// A logLimiter limits the rate of log lines for each key. A key names the source of a failure, such
// as a peer or a remote host.
type logLimiter struct {
	mu   sync.Mutex
	keys map[string]loggedLine
}

// A loggedLine is the latest line that was logged for a key.
type loggedLine struct {
	text       string
	at         time.Time
	suppressed int // the number of lines suppressed since this one
}

func newLogLimiter() *logLimiter { return &logLimiter{keys: make(map[string]loggedLine)} }

// allow reports whether a line may be logged now. If so, it also returns how many lines with the
// same key were suppressed since the last one was logged.
func (l *logLimiter) allow(key, text string, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, known := l.keys[key]
	if !known && len(l.keys) >= maxLogKeys {
		isStale := func(_ string, line loggedLine) bool { return now.Sub(line.at) >= logRepeatInterval }
		maps.DeleteFunc(l.keys, isStale)
		if len(l.keys) >= maxLogKeys {
			return 0, false
		}
	}
	interval := logInterval
	if last.text == text {
		interval = logRepeatInterval
	}
	if now.Sub(last.at) < interval {
		last.suppressed++
		l.keys[key] = last
		return 0, false
	}
	l.keys[key] = loggedLine{text: text, at: now}
	return last.suppressed, true
}
