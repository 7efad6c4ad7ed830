package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// This file connects a command to the signals of its process, which package main handles.

// SIGINTRule says what a SIGINT means for the script that runs a command. Under every rule, the signal ends the
// command's context.
type SIGINTRule int

const (
	// StopsScript lets the process die of the signal, so that the shell stops too. This is the default, because the
	// script's next step may rely on the command, as when it deletes the keys that it has just exported.
	StopsScript SIGINTRule = iota
	// StopsScriptIfTyped is StopsScript for a Ctrl-C at a terminal. After any other SIGINT, the exit code counts.
	StopsScriptIfTyped
	// NormalEnd is for a command that runs until it is interrupted. Its exit code counts.
	NormalEnd
)

// Signals is the signal handler of a process.
type Signals interface {
	SetRule(SIGINTRule)
	// CatchUp handles the signals that AwaitSignals finds, and returns when that is done.
	CatchUp()
}

type signalsKey struct{}

// WithSignals attaches a handler to the context that the handler cancels.
func WithSignals(ctx context.Context, s Signals) context.Context {
	return context.WithValue(ctx, signalsKey{}, s)
}

// SetSIGINTRule passes the rule to the context's handler. A command that runs inside a test has no handler.
func SetSIGINTRule(ctx context.Context, rule SIGINTRule) {
	if s, found := ctx.Value(signalsKey{}).(Signals); found {
		s.SetRule(rule)
	}
}

// IsInterrupted reports whether the context has ended, or is about to end because a signal has arrived. Call it at the
// last moment at which a change can still be left undone. ctx.Err would miss a signal that is not handled yet.
func IsInterrupted(ctx context.Context) bool {
	if s, found := ctx.Value(signalsKey{}).(Signals); found {
		s.CatchUp()
	}
	return ctx.Err() != nil
}

// AwaitSignals returns once each SIGINT and SIGTERM that has reached the process is in the channels of signal.Notify.
// Outside Linux, and with cgo, it can miss a signal that another thread is about to handle.
func AwaitSignals() {
	awaitHandlers()
	// Stop waits until Go has sent all handled signals to their channels, but only if its own channel was in use.
	unused := make(chan os.Signal, 1)
	signal.Notify(unused, syscall.SIGTERM)
	signal.Stop(unused)
}
