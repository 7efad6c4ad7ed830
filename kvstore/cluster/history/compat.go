package history

import "dbdb/kvstore/api"

// This file keeps a name that earlier releases exported. A first reading can skip it.

// Event has moved to package api. New code should use [api.Event].
type Event = api.Event
