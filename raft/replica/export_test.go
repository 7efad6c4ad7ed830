package replica

// WaitingReads counts the reads for which no read index has been requested yet.
func (p *Replica) WaitingReads() int { return len(p.reads.awaitingRequest) }
