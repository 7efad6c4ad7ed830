package dbdbtest

// The ports of a node that has a host to itself.
const (
	httpPort = 8221
	raftPort = 2221
)
