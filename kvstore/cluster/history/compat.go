package history

import "dbdb/kvstore/api"

// This file keeps a name that earlier releases exported. A first reading can skip it.

// Deprecated: use [api.Event].
type Event = api.Event
