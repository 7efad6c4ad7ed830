// Package history defines what a run records: the clients' operations, the violations of guarantees, and the result
// with its verdicts. It has no knowledge of how a run comes about. Begin with op.go and guarantees.go.
package history
