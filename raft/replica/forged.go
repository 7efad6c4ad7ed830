package replica

import "dbdb/raft"

// This file recognizes messages with an impossibly high term. The paper assumes that no message is
// forged.

// maxTermJump is how far the term of a message may be above this server's term. Continuous
// elections would take 27 years to advance that far. Without the bound, one forged message with the
// largest term would prevent all further elections, because there would be no next term.
const maxTermJump = 1 << 32

// isForged reports whether term t is too high for any correct server to have reached it. If so, it
// also calls Config.Forged. A new server, whose term is 0, accepts any term, because it learns the
// term of its cluster from the first message.
func (p *Replica) isForged(t raft.Term) bool {
	own := p.raft.Term()
	forged := own != 0 && t > own+maxTermJump
	if forged && p.cfg.Forged != nil {
		p.cfg.Forged(t)
	}
	return forged
}
