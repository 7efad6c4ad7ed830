package client

import "sync"

// canceler lets another goroutine end an attempt. A context could do that too, but one for each attempt, linked to both
// the caller's context and the client's lifetime, is a large part of what a call costs.
type canceler struct {
	mu        sync.Mutex
	cause     error  // why the attempt was canceled, or nil
	interrupt func() // ends what the attempt is waiting for, or is nil
}

// cancel ends the attempt, unless it has been canceled already. cause must not be nil.
func (c *canceler) cancel(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cause != nil {
		return
	}
	c.cause = cause
	if c.interrupt != nil {
		c.interrupt()
	}
}

// canceled returns why the attempt was canceled, or nil.
func (c *canceler) canceled() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// onCancel sets the function that cancel calls, or removes it if interrupt is nil. If the attempt has been canceled
// already, onCancel calls interrupt itself.
func (c *canceler) onCancel(interrupt func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interrupt = interrupt
	if c.cause != nil && interrupt != nil {
		interrupt()
	}
}
