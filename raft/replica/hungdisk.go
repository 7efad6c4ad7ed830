package replica

import "math"

// This file limits the harm that a leader's hung disk can do. The paper does not cover that
// failure, and a first reading can skip the file.

// reportDiskWait tells the core for how many ticks this server has been waiting for its disk,
// either to complete a Save or to read a snapshot chunk. A leader that waits too long tries to
// give up its leadership (see raft.DiskSilent). reportDiskWait runs once per tick.
func (p *Replica) reportDiskWait() {
	if len(p.saves) == 0 {
		p.saveProgressAt = p.now
	}
	waitingSince := p.saveProgressAt
	if len(p.chunks.readingSince) > 0 {
		waitingSince = min(waitingSince, p.chunks.readingSince[0])
	}
	waited := min(p.now-waitingSince, math.MaxInt32)
	p.raft.DiskSilent(int(waited))
}
