package replica

// This file exposes internals of a Replica to the tests in package replica_test.

const (
	MaxAwaitingLeader = maxAwaitingLeader
	MaxAwaitingQuorum = maxAwaitingQuorum
	MaxHoldTicks      = maxHoldTicks
	MaxWaitingChunks  = maxWaitingChunks
)

// WaitingReads counts the reads for which no read index has been requested yet.
func (p *Replica) WaitingReads() int { return len(p.reads.awaitingRequest) }

// ReadBatches counts the batches of reads that wait for a read index, or for that index to be applied.
func (p *Replica) ReadBatches() int {
	return len(p.reads.awaitingQuorum) + len(p.reads.awaitingLeader) + len(p.reads.awaitingApply)
}

// SkipTicks advances the replica's clock without running its timers.
func (p *Replica) SkipTicks(n int64) { p.now += n }
