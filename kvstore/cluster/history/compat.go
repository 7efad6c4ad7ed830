package history

import "dbdb/kvstore/api"

// Event is a released name, kept for compatibility. New code uses [api.Event].
type Event = api.Event
