package raft

// This file has the cluster version, which makes rolling upgrades safe. It is not part of Raft.
//
// A cluster is upgraded one server at a time. Until every member runs the new release, the servers
// write and send only what the old release understands. Then the leader raises the cluster version,
// and the servers may use the new formats.
//
// The version is a field of the configuration, and a server rejects a configuration whose version
// it does not know. So a server of an old release cannot store the entry that raises the version,
// or any later entry. Once that entry is committed, such a server can never become the leader.

// OldestVersion is the oldest supported version. Until a cluster's version is first raised, its
// configuration has Version 0, which stands for OldestVersion.
const OldestVersion = 6

// MaxVersion returns the newest cluster version that this release supports. Version 7 adds the
// splitting of large messages, 8 adds keys that expire, and 9 adds idempotency keys. MaxVersion is
// not a constant, because its value changes between releases.
//
// A new version needs a test beside a real node of the last release, in tests/e2e/upgrade_test.go: that
// node must block the raise, and must be refused after it.
func MaxVersion() uint64 { return 9 }

// Version returns the cluster version in the newest committed configuration. An uncommitted
// configuration does not count, because it may still be truncated.
func (r *Raft) Version() uint64 { return r.configurations[0].Version }

// RaiseVersion appends a configuration with the given cluster version, unless the version is
// already that high. The caller must know that all members support the new version. RaiseVersion
// returns the index and the term of the latest configuration's entry.
func (r *Raft) RaiseVersion(to uint64) (Index, Term, error) {
	if r.state != Leader {
		return 0, 0, ErrNotLeader
	}
	if !r.mayChangeConfiguration() {
		return 0, 0, ErrConfigurationBusy
	}
	c := r.Configuration()
	if c.Version < to {
		c.Version = to
		r.trace(RuleVersion, nobody, r.log.lastIndex()+1, Term(to))
		r.appendConfiguration(c)
	}
	index, term := r.configurationEntry()
	return index, term, nil
}
