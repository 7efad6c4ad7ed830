package raft

// A cluster is upgraded node by node. Until all members run a new version, they write and send only what
// the old one understands. Then the leader raises the version of the cluster, and new formats may begin.
//
// The number is a part of the configuration, and servers of an old version refuse a configuration with a
// number that they do not know. So such a server can store neither the raise nor anything after it, and
// never leads once the raise is committed.

// OldestVersion is the oldest supported version, and that of a cluster that was never raised.
const OldestVersion = 6

// MaxVersion returns the newest supported version. Version 7 adds fragmentation, 8 TTLs and 9 idempotency
// keys. It is a function because the value of an exported constant must not change between releases.
func MaxVersion() uint64 { return 9 }

// Version returns the version of the newest committed configuration. A later one may be truncated.
func (r *Raft) Version() uint64 { return r.configurations[0].Version }

// RaiseVersion raises the version of the cluster. The caller knows that all members understand it.
func (r *Raft) RaiseVersion(to uint64) (Index, Term, error) {
	c := r.Configuration()
	switch {
	case r.state != Leader:
		return 0, 0, ErrNotLeader
	case !r.mayChangeConfiguration():
		return 0, 0, ErrConfigurationBusy
	}
	if c.Version < to {
		c.Version = to
		r.trace(RuleVersion, nobody, r.log.lastIndex()+1, Term(to))
		r.appendConfiguration(c)
	}
	return r.ConfigurationIndex(), r.log.term(max(r.ConfigurationIndex(), r.log.base)), nil
}
