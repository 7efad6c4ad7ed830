package sim

import (
	"slices"

	"dbdb/raft"
)

// This file follows the configurations that servers append and commit, and checks that the majorities
// of successive configurations overlap (thesis chapter 4). Otherwise two leaders could be elected in
// one term. It also checks that a server and its transport use the right configuration.
// checks_changes.go checks when a leader may begin a change.

// trackConfiguration checks a configuration entry that a server has appended, and adds it to the
// server's view. Consecutive configurations may differ by only one server, so that their
// majorities overlap (thesis §4.1).
func (c *checker) trackConfiguration(n *node, e raft.Entry) {
	v := &n.view
	conf, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		fail(configurationRules, "%v has an unreadable configuration at %v: %v", n, e, err)
	}
	previous := newestConfiguration(v.configurations)
	if len(v.configurations) > 0 && changedServers(previous.Configuration, conf) > 1 {
		fail(configurationRules, "%v's configuration at %v changes more than one server", n, e)
	}
	c.checkChangeAllowed(n, e, conf)
	v.configurations = append(v.configurations, configurationAt{e.Index, conf})
}

// trackCommittedConfiguration records the configuration that has just been committed at index i.
// It checks that at most one server has changed since the previous committed configuration.
func (c *checker) trackCommittedConfiguration(n *node, i raft.Index) {
	k := slices.IndexFunc(n.view.configurations, func(conf configurationAt) bool { return conf.index == i })
	if k < 0 {
		fail(configurationRules, "%v commits a configuration at %d that the checker does not know", n, i)
	}
	conf := n.view.configurations[k]
	if len(c.configurations) > 0 {
		previous := newestConfiguration(c.configurations)
		if changedServers(previous.Configuration, conf.Configuration) > 1 {
			fail(configurationRules, "the configuration at %d differs by more than one server from the one at %d",
				i, previous.index)
		}
		c.countReAddedMembers(conf)
	}
	c.configurations = append(c.configurations, conf)
}

// countReAddedMembers hits a coverage mark for each server that was removed, and that conf adds again.
func (c *checker) countReAddedMembers(conf configurationAt) {
	for _, m := range conf.Members {
		hasMember := func(old configurationAt) bool { return old.has(m.ID) }
		wasEverMember := slices.ContainsFunc(c.configurations, hasMember)
		if wasEverMember && !c.isMember(m.ID) {
			c.w.marks.hit(markReAdded)
		}
	}
}

// checkQuorumsOverlap compares a new leader's configuration with the newest configuration that was
// committed in an earlier term. Every majority of the first must overlap every majority of the
// second.
//
// Configurations that were committed in the leader's term or later do not count. Delayed votes may
// elect the leader of an old term after all of its servers have been replaced. That is harmless,
// because such a leader can commit nothing.
func (c *checker) checkQuorumsOverlap(n *node, st *raft.Status) {
	for _, conf := range slices.Backward(c.configurations) {
		// A configuration at index 0 has no entry, and precedes all terms (see StageOptions.BareLogs).
		committedEarlier := conf.index == 0 || c.committed[conf.index-1].inTerm < st.Term
		if !committedEarlier {
			continue
		}
		if canBeDisjoint(conf.Configuration, st.Configuration) {
			fail(quorumsOverlap,
				"%v leads term %d with %v; the configuration at %d, which is committed, has majorities apart from it",
				n, st.Term, st.Configuration, conf.index)
		}
		return
	}
}

// canBeDisjoint reports whether some majority of a has no server in common with some majority of b.
func canBeDisjoint(a, b raft.Configuration) bool {
	shared := 0
	for _, m := range a.Members {
		if m.Role == raft.Voter && b.IsVoter(m.ID) {
			shared++
		}
	}
	// Each majority takes its unshared voters first, and then as few shared voters as it needs.
	sharedNeeded := func(conf raft.Configuration) int {
		majority := conf.Voters()/2 + 1
		unshared := conf.Voters() - shared
		return max(0, majority-unshared)
	}
	return sharedNeeded(a)+sharedNeeded(b) <= shared
}

// changedServers counts the servers that were removed, changed or added between two configurations.
func changedServers(before, after raft.Configuration) int {
	count := 0
	for _, m := range before.Members {
		if now, found := after.Member(m.ID); !found || now != m {
			count++
		}
	}
	for _, m := range after.Members {
		if _, found := before.Member(m.ID); !found {
			count++
		}
	}
	return count
}

// checkConfigurationInUse checks that "a server always uses the latest configuration in its log,
// regardless of whether the entry is committed" (§6).
func (c *checker) checkConfigurationInUse(n *node, st *raft.Status) {
	latest := newestConfiguration(n.view.configurations)
	if st.ConfigurationIndex != latest.index {
		fail(latestConfiguration, "%v uses the configuration at %d, but the last one in its log is at %d",
			n, st.ConfigurationIndex, latest.index)
	}
	changed := st.ConfigurationIndex != n.view.ConfigurationIndex
	if changed && !slices.Equal(st.Configuration.Members, latest.Members) {
		fail(latestConfiguration, "%v uses %v, its log says %v", n, st.Configuration, latest.Configuration)
	}
}

// checkTransportKnows checks that a server has told its transport about every peer that it may call.
// These peers are the members and, on a leader, any server that is being removed.
func (c *checker) checkTransportKnows(n *node) {
	contacts := n.replica.Raft().Contacts()
	if !slices.Equal(n.process.contacts.Members, contacts.Members) {
		failProgress(transportKnows, "%v may call %v; its transport was told %v", n, contacts, n.process.contacts)
	}
	for _, m := range n.view.Configuration.Members {
		if told, found := n.process.contacts.Member(m.ID); !found || told != m {
			failProgress(transportKnows, "%v uses %v; its transport was told %v",
				n, n.view.Configuration, n.process.contacts)
		}
	}
	for _, p := range n.view.Peers {
		if _, found := n.process.contacts.Member(p.ID); !found {
			failProgress(transportKnows, "%v sends to %s; its transport was told %v", n, p.ID, n.process.contacts)
		}
	}
}

// configurationsUpTo returns the committed configurations up to index i, the oldest first.
func (c *checker) configurationsUpTo(i raft.Index) []configurationAt {
	return slices.Clone(configurationsBefore(c.configurations, i+1))
}

// configurationsBefore returns the prefix of confs whose indexes are below i.
func configurationsBefore(confs []configurationAt, i raft.Index) []configurationAt {
	for len(confs) > 0 && newestConfiguration(confs).index >= i {
		confs = confs[:len(confs)-1]
	}
	return confs
}

// newestConfiguration returns the last of confs, or an empty configuration at index 0 if there is none.
func newestConfiguration(confs []configurationAt) configurationAt {
	if len(confs) == 0 {
		return configurationAt{}
	}
	return confs[len(confs)-1]
}

// has reports whether a server is a member of the configuration, as a voter or as a learner.
func (conf configurationAt) has(id raft.NodeID) bool {
	_, found := conf.Member(id)
	return found
}

// isMember reports whether a server is in the newest committed configuration.
func (c *checker) isMember(id raft.NodeID) bool { return newestConfiguration(c.configurations).has(id) }
