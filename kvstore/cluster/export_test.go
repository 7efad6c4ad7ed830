package cluster

import "dbdb/kvstore/cluster/internal/monitor"

// What the tests of other packages need not know.
const (
	RetryPause = retryPause
	MaxEvents  = monitor.MaxEvents
)

// AskToJoin and AskToApply are messages to another node, whatever they contain.
func AskToJoin(request []byte) []byte { return encodeRequest(joinCluster, request) }
func AskToApply(cmd []byte) []byte    { return encodeRequest(applyCommand, cmd) }

// The errors of a process that belongs to no cluster.
var ErrNotMember, ErrRemoved = errNotMember, errRemoved
