package raft

import "slices"

// This file decides which configuration a server uses, and when the leader may change it (§6,
// thesis §4.1). learner.go adds servers, and removal.go removes them. A first reading can skip all
// three, and assume that Configuration never changes.
//
// A configuration is a log entry. Each change adds or removes at most one voter, so every majority
// of the old configuration overlaps every majority of the new one.

// configurationAt is a configuration together with the index of its entry.
type configurationAt struct {
	index Index
	Configuration
}

func (s Snapshot) configurationAt() configurationAt {
	return configurationAt{index: s.ConfigurationIndex, Configuration: s.Configuration}
}

// Bootstrap returns the first Save of a new cluster. Every founding member must store the same
// Save. The Save has one entry, of term 1: a configuration that lists the founding members as
// voters.
func Bootstrap(members ...Member) Save {
	var c Configuration
	for _, m := range members {
		m.Role = Voter
		c = c.with(m)
	}
	return Save{
		Seq:     1,
		Term:    1,
		Entries: []Entry{{Index: 1, Term: 1, Kind: EntryConfiguration, Data: c.Encode()}},
	}
}

// --- On every server ---

// Configuration returns the configuration in use: "a server always uses the latest
// configuration in its log, regardless of whether the entry is committed" (§6).
func (r *Raft) Configuration() Configuration {
	return r.configurations[len(r.configurations)-1].Configuration
}

// ConfigurationIndex returns the index of the entry that holds the configuration in use.
func (r *Raft) ConfigurationIndex() Index {
	return r.configurations[len(r.configurations)-1].index
}

// restoreConfigurations finds the configurations in the snapshot and the log after a restart. It
// includes the uncommitted configurations (NuRaft#67).
func (r *Raft) restoreConfigurations() {
	r.configurations = []configurationAt{r.snapshot.configurationAt()}
	r.recordIfAdded(r.snapshot.Configuration)
	r.useAndTraceConfigurations(r.log.between(r.snapshot.Index+1, r.log.lastIndex()))
}

// useAndTraceConfigurations calls useConfigurations, and traces each configuration that it finds.
func (r *Raft) useAndTraceConfigurations(entries []Entry) {
	known := len(r.configurations)
	r.useConfigurations(entries)
	for _, c := range r.configurations[known:] {
		r.recordIfAdded(c.Configuration)
		r.trace(RuleConfigAppend, nobody, c.index, r.log.term(c.index))
	}
}

// useConfigurations switches to the configurations among the entries that were just appended.
func (r *Raft) useConfigurations(entries []Entry) {
	for _, e := range entries {
		if e.Kind != EntryConfiguration {
			continue
		}
		c, err := DecodeConfiguration(e.Data)
		assert(err == nil, "entry %v: %v", e, err)
		r.configurations = append(r.configurations, configurationAt{index: e.Index, Configuration: c})
	}
}

// dropConfigurations is called when the log is truncated at the given index. It drops the
// configurations of the deleted entries, so the server falls back to an earlier configuration. One
// truncation may delete several configurations (canonical/raft#250).
func (r *Raft) dropConfigurations(from Index) {
	for r.ConfigurationIndex() >= from {
		r.configurations = r.configurations[:len(r.configurations)-1]
	}
}

// traceDroppedConfigurations traces each configuration that dropConfigurations is about to drop.
func (r *Raft) traceDroppedConfigurations(from Index) {
	for _, c := range slices.Backward(r.configurations) {
		if c.index >= from {
			r.trace(RuleConfigRollback, nobody, c.index, 0)
		}
	}
}

// forgetOldConfigurations forgets the configurations before the newest committed one. No truncation
// can make the server fall back to them.
func (r *Raft) forgetOldConfigurations() {
	newestCommitted := 0
	for k, c := range r.configurations {
		if c.index <= r.commitIndex {
			newestCommitted = k
		}
	}
	r.configurations = r.configurations[newestCommitted:]
	if newestCommitted > 0 && r.state == Leader {
		r.updatePeers() // The leader stops sending to a server whose removal is now committed.
	}
}

// --- On the leader ---

// mayChangeConfiguration reports whether the leader may append a new configuration.
func (r *Raft) mayChangeConfiguration() bool {
	// Only one change may be uncommitted at a time (thesis §4.1).
	if r.ConfigurationIndex() > r.commitIndex {
		return false
	}
	// An earlier leader may have begun a change that this leader has never seen. So this leader
	// first commits an entry of its own term, after which the unseen change can never be committed.
	// Otherwise the two leaders could change the same configuration in different ways, and the
	// majorities of the two results might not overlap (Ongaro, raft-dev, 2015).
	if !r.committedInTerm() {
		return false
	}
	return !r.isAboutToStepDown() && r.log.lastIndex() < MaxIndex
}

// appendConfiguration appends c to the leader's log, which puts it into use at once.
func (r *Raft) appendConfiguration(c Configuration) {
	r.appendAsLeader(EntryConfiguration, c.Encode())
	r.updatePeers()
}

// updatePeers rebuilds the leader's list of followers from the method Contacts. It forgets the
// progress of a removed server. If that server is added again, it gets a new progress, because its
// old acknowledgments may no longer hold (etcd-io/raft#349).
func (r *Raft) updatePeers() {
	oldPeers := r.leader.peers
	r.leader.peers = map[NodeID]*progress{}
	r.leader.receivers = nil
	for _, m := range r.Contacts().Members {
		if m.ID == r.cfg.ID {
			continue
		}
		p := oldPeers[m.ID]
		if p == nil {
			p = r.newProgress(r.log.lastIndex()) // The first probe carries the new configuration.
		}
		// Send the change without delay. A server that is being removed must get it before the
		// commit, because the leader then stops sending to that server.
		p.flow.batchIsDue = true
		r.addPeer(m, p)
	}
}

// configurationEntry returns the index and the term of the current configuration's entry.
// AddLearner and RaiseVersion return them if the requested change is already in the log. If the log
// has discarded the entry, the term is that of the log's base. That is harmless, because the entry
// is already applied.
func (r *Raft) configurationEntry() (Index, Term) {
	index := r.ConfigurationIndex()
	return index, r.log.term(max(index, r.log.base))
}
