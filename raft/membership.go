package raft

// configurationAt is a configuration and the index of its entry.
type configurationAt struct {
	index Index
	Configuration
}

// Configuration returns the configuration in use: "a server always uses the latest
// configuration in its log, regardless of whether the entry is committed" (§6).
func (r *Raft) Configuration() Configuration {
	return r.configurations[len(r.configurations)-1].Configuration
}

// ConfigurationIndex returns the index of the entry that holds the configuration in use.
func (r *Raft) ConfigurationIndex() Index {
	return r.configurations[len(r.configurations)-1].index
}

// useConfigurations switches to the configurations among new entries.
func (r *Raft) useConfigurations(entries []Entry) {
	for _, e := range entries {
		if e.Kind != EntryConfiguration {
			continue
		}
		c, err := DecodeConfiguration(e.Data)
		assert(err == nil, "entry %v: %v", e, err)
		r.configurations = append(r.configurations, configurationAt{e.Index, c})
	}
}

// noteConfiguration records that a configuration in the log has come into use.
func (r *Raft) noteConfiguration(c configurationAt) {
	r.noteMembership(c.Configuration)
	r.trace(RuleConfigAppend, nobody, c.index, r.log.term(c.index))
}

// dropConfigurations returns to the configuration before a truncated index. Several may have
// followed it (canonical/raft#250).
func (r *Raft) dropConfigurations(from Index) {
	for r.ConfigurationIndex() >= from {
		r.configurations = r.configurations[:len(r.configurations)-1]
	}
}

// settleConfigurations forgets the configurations before the newest committed one: no truncation
// can bring them back.
func (r *Raft) settleConfigurations() {
	settled := 0
	for k, c := range r.configurations {
		if c.index <= r.commitIndex {
			settled = k
		}
	}
	r.configurations = r.configurations[settled:]
	if settled > 0 && r.leader != nil {
		r.addPeers() // without those that it removed
	}
}

// mayChangeConfiguration reports whether a single-server change is safe: the previous change is
// committed (thesis §4.1), and so is an entry of the leader's term. Without the latter, two
// leaders could change one configuration in two ways whose majorities do not overlap (Ongaro,
// raft-dev, 2015).
//
// During a leadership transfer, or if the leader itself was removed, changes are left to the
// next leader.
func (r *Raft) mayChangeConfiguration() bool {
	safe := r.ConfigurationIndex() <= r.commitIndex && r.committedInTerm() && r.log.lastIndex() < MaxIndex
	return safe && r.leader.transfer == nil && r.Configuration().IsVoter(r.cfg.ID)
}

// AddLearner adds a server that receives the log but does not count in majorities, so that an
// empty or slow server delays no commit (thesis §4.2.1). The leader makes it a voter once it has
// caught up. A server that is a member keeps its role and gets the new addresses.
//
// It returns the index and the term of the new configuration's entry; the server is added when
// that entry is applied.
func (r *Raft) AddLearner(m Member) (Index, Term, error) {
	if r.state != Leader {
		return 0, 0, ErrNotLeader
	}
	old, isMember := r.Configuration().Member(m.ID)
	m.Role = old.Role // Learner, if it is new
	if at := r.ConfigurationIndex(); isMember && m == old {
		return at, r.log.term(max(at, r.log.base)), nil // an entry that was compacted is applied
	}
	c := r.Configuration().with(m)
	if _, err := DecodeConfiguration(c.Encode()); err != nil {
		return 0, 0, ErrBadMember // the other servers could not decode it
	}
	if !r.mayChangeConfiguration() {
		return 0, 0, ErrConfigurationBusy
	}
	r.appendConfiguration(c)
	return r.ConfigurationIndex(), r.currentTerm, nil
}

func (r *Raft) appendConfiguration(c Configuration) {
	r.appendAsLeader(EntryConfiguration, c.Encode())
	r.addPeers()
}

// trackCatchUp ends a learner's round. It has caught up if the round was short (thesis §4.2.1):
// shorter than the quorum check allows, since on a slow link each round exceeds an election
// timeout. It has also caught up if it has the whole log, since without new entries no round
// would end.
func (r *Raft) trackCatchUp(p *progress) {
	if p.matchIndex < p.roundTarget {
		return
	}
	p.caughtUp = p.roundTicks < quorumTimeouts*r.cfg.ElectionTicks || p.matchIndex == r.log.lastIndex()
	p.roundTarget, p.roundTicks = r.log.lastIndex(), 0
}

// promoteCaughtUp makes a learner that has caught up a voter.
func (r *Raft) promoteCaughtUp() {
	if !r.mayChangeConfiguration() {
		return
	}
	for _, m := range r.Configuration().Members {
		if m.Role == Learner && r.leader.peers[m.ID].caughtUp {
			r.trace(RuleCaughtUp, m.ID, r.leader.peers[m.ID].matchIndex, 0)
			m.Role = Voter
			r.appendConfiguration(r.Configuration().with(m))
			return // one at a time
		}
	}
}
