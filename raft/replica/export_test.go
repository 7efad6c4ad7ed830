package replica

// WaitingReads counts the reads for which no read index has been requested yet.
func (p *Replica) WaitingReads() int { return len(p.reads.awaitingRequest) }

// SkipTicks advances the replica's clock without running its timers.
func (p *Replica) SkipTicks(n int64) { p.now += n }

const (
	MaxAwaitingLeader = maxAwaitingLeader
	MaxAwaitingQuorum = maxAwaitingQuorum
	MaxHoldTicks      = maxHoldTicks
	MaxWaitingChunks  = maxWaitingChunks
)

// ReadBatches returns how many batches of reads the replica holds.
func (p *Replica) ReadBatches() int {
	return len(p.reads.awaitingQuorum) + len(p.reads.awaitingLeader) + len(p.reads.awaitingApply)
}
