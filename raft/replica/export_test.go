package replica

// WaitingReads counts the reads for which no read index has been requested yet.
func (p *Replica) WaitingReads() int { return len(p.reads.awaitingRequest) }

// SkipTicks advances the replica's clock without running its timers.
func (p *Replica) SkipTicks(n int64) { p.now += n }
