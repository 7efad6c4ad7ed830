package history

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"dbdb/kvstore/api"
)

// This file turns log records into events.

// Log returns a handler that passes log records to next, and also records them as events in m.
func (m *Memory) Log(next slog.Handler) slog.Handler { return slog.NewMultiHandler(handler{m}, next) }

type handler struct{ memory *Memory }

// Enabled ignores --log-level, so the history has its events even if the log omits them.
func (handler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h.memory.Note(newEvent(r))
	return nil
}

// WithAttrs and WithGroup do nothing, because an event takes only its own record's attributes.
func (h handler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h handler) WithGroup(string) slog.Handler      { return h }

func newEvent(r slog.Record) api.Event {
	e := api.Event{At: r.Time.UnixMicro(), Text: r.Message, Grave: r.Level >= slog.LevelWarn}
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "err":
			e.Text += ": " + errorText(a.Value)
		case "start":
			e.Start = true
		case "rule":
			e.Rule = a.Value.String()
		case "term":
			e.Term, _ = a.Value.Any().(uint64)
		case "peer":
			e.Peer = a.Value.String()
		case "voters":
			e.Voters = a.Value.String()
		case "last":
			e.Last = a.Value.String()
		}
		return true
	})
	return e
}

// errorText returns the text of an "err" attribute. It shortens a network error to its root cause.
func errorText(v slog.Value) string {
	err, _ := v.Any().(error)
	if netErr, ok := errors.AsType[*net.OpError](err); ok {
		return RootCause(netErr).Error()
	}
	return v.String()
}

// RootCause returns the innermost error that err wraps. For a failed dial, that is an error such as
// "connection refused", without the operation and the address.
func RootCause(err error) error {
	// The innermost error of a lookup would not mention DNS, or would name a new port each time.
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && !lookup.IsNotFound {
		if lookup.IsTimeout {
			return errors.New("the DNS lookup timed out")
		}
		return errors.New("the DNS lookup failed")
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}
