package httpapi

import (
	"errors"
	"net/http"
	"sync"
	"time"
)

// This file protects a node from clients that read slowly. Such a client costs memory: its response
// refers to keys and values, and these stay in memory even if they are overwritten meanwhile. We say
// that the response pins them. A response that is not small does one of two things about that:
//
//   - It reserves the size of what it pins from a fixed budget (Server.reserve).
//   - It says how to tell that its data is outdated (stream.pin), and ends if its client keeps it
//     waiting after that. Changes are outdated once the store's history has dropped them. For a
//     state or a page, kvstore.Store.Hold decides.
//
// Watches always do the second. Other responses do it when the budget is used up.

const (
	// smallResponseBytes is how much a response may pin without doing either.
	smallResponseBytes = 16 << 10
	// maxReservedBytes is the budget.
	maxReservedBytes = 16 << 20
	// pinPatience is how long a client may keep a response waiting before its pin is checked, and
	// the time between checks.
	pinPatience = 250 * time.Millisecond
	// minBlockedWrite is how long a write must take to count as blocked by the client.
	minBlockedWrite = 10 * time.Millisecond
)

// reserve takes memory from the budget for a response that pins the given number of bytes. It never
// waits, because clients that do not read would then hold up the others.
func (s *Server) reserve(bytes int) (release func(), ok bool) {
	if bytes <= smallResponseBytes {
		return func() {}, true
	}
	if !s.reserved.TryAcquire(int64(bytes)) {
		return func() {}, false
	}
	return func() { s.reserved.Release(int64(bytes)) }, true
}

// stream writes the body of a response, and measures how long it waits for the client. Time that the
// node spends on other work never counts against the client. After an error, which means that the
// client has left or is too slow, a stream writes nothing more.
type stream struct {
	w   http.ResponseWriter
	err error

	// waited is the total time for which writes have blocked.
	waited time.Duration
	// checkAt is the value of waited at which the pin is first checked.
	checkAt time.Duration
	timer   *time.Timer

	// mu guards the remaining fields, which the timer's goroutine uses too.
	mu sync.Mutex
	// isOutdated reports whether the pinned data is too old to keep. It is nil if nothing is pinned.
	isOutdated func() bool
	isWriting  bool
	isAborted  bool
}

// pin makes the stream end if it is waiting for its client while isOutdated returns true. Passing
// nil removes the pin.
func (s *stream) pin(isOutdated func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOutdated == nil {
		s.checkAt = s.waited + pinPatience
	}
	s.isOutdated = isOutdated
}

// setDeadline sets the time at which a blocked write fails.
func (s *stream) setDeadline(deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isAborted {
		_ = http.NewResponseController(s.w).SetWriteDeadline(deadline)
	}
}

func (s *stream) write(p []byte) {
	if s.err != nil {
		return
	}
	begin := s.beginWrite()
	_, s.err = s.w.Write(p)
	s.endWrite(begin)
}

// flush sends what the HTTP server has buffered.
func (s *stream) flush() {
	if s.err != nil {
		return
	}
	begin := s.beginWrite()
	err := http.NewResponseController(s.w).Flush()
	if !errors.Is(err, http.ErrNotSupported) {
		s.err = err
	}
	s.endWrite(begin)
}

func (s *stream) beginWrite() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOutdated != nil {
		s.isWriting = true
		s.checkPinAfter(max(s.checkAt-s.waited, minBlockedWrite))
	}
	return time.Now()
}

func (s *stream) endWrite(begin time.Time) {
	s.waited += time.Since(begin)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isWriting {
		s.isWriting = false
		s.timer.Stop()
	}
}

// checkPin aborts the stream if its pin is outdated. The caller holds mu.
func (s *stream) checkPin() {
	s.checkPinAfter(pinPatience)
	if s.isOutdated() {
		// A deadline in the past fails a blocked write, and every later one. The HTTP server then
		// closes the connection.
		_ = http.NewResponseController(s.w).SetWriteDeadline(time.Unix(1, 0))
		s.isAborted = true
	}
}

// checkPinAfter schedules a check, which takes place only if a write is blocked then. The caller
// holds mu.
func (s *stream) checkPinAfter(delay time.Duration) {
	if s.timer != nil {
		s.timer.Reset(delay)
		return
	}
	s.timer = time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.isWriting {
			s.checkPin()
		}
	})
}
