package history

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"dbdb/kvstore/api"
)

// Log returns a handler that remembers what an operator reads in the log, and gives it to next.
func (m *Memory) Log(next slog.Handler) slog.Handler { return slog.NewMultiHandler(handler{m}, next) }

type handler struct{ memory *Memory }

// Enabled implements slog.Handler: a node remembers also what --log-level leaves out.
func (handler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h.memory.Note(event(r))
	return nil
}

// An event has the attributes of its own record only.
func (h handler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h handler) WithGroup(string) slog.Handler      { return h }

func event(r slog.Record) api.Event {
	e := api.Event{At: r.Time.UnixMicro(), Text: r.Message, Grave: r.Level >= slog.LevelWarn}
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "err":
			e.Text += ": " + reason(a.Value)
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

// reason is the text of an error. Those of the network repeat the address before the reason.
func reason(v slog.Value) string {
	err, _ := v.Any().(error)
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return RootCause(network).Error()
	}
	return v.String()
}

// RootCause returns the innermost error: "connection refused" instead of a sentence that repeats the
// address.
func RootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}
