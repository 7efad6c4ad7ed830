package history

import "dbdb/kvstore/api"

// This file keeps a name that earlier releases exported.

// Deprecated: use [api.Event].
type Event = api.Event
