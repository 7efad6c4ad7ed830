package replica

import "bytes"

// This file passes each tick to the parts of a replica that measure time.

// Tick advances time by one tick.
func (p *Replica) Tick() {
	p.now++
	p.raft.Tick()
	// noticeTransfer runs first, because reportDiskWait may start a new leadership transfer. The
	// clients of a transfer that has just timed out would then wait for the new one.
	p.noticeTransfer()
	p.reportDiskWait()
	p.dropHeldReplies()
	p.expireReads()
	if timekeeper, ok := p.cfg.StateMachine.(Timekeeper); ok {
		timekeeper.Tick(p.leaderTerm(), p.proposeForTimekeeper)
	}
}

// proposeForTimekeeper proposes a command without waiting for its result. It returns an error only
// if Propose rejects the command at once.
func (p *Replica) proposeForTimekeeper(cmd []byte) error {
	var rejection error
	p.Propose(bytes.Clone(cmd), func(_ Result, err error) { rejection = err })
	return rejection
}
