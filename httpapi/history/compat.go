// Package history keeps a released import path working.
//
// Deprecated: use dbdb/kvstore/cluster/history.
package history

import "dbdb/kvstore/cluster/history"

// Released names.
type (
	Durations = history.Durations
	Event     = history.Event
	Memory    = history.Memory
	Part      = history.Part
	Second    = history.Second
)

// Length is [history.Length].
const Length = history.Length

// Released functions.
var New, RootCause = history.New, history.RootCause
