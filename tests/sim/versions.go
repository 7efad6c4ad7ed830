package sim

import (
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file simulates a rolling upgrade that is begun, rolled back and begun again. In some runs, a
// server starts at random with either the old or the new version of the program.
//
// Once all members run the new version, the leader appends a configuration that raises the cluster
// version. This file calls that entry the raise. An old server must reject the raise. If the old
// server applied later entries, it would skip the commands that it does not know.

const (
	// newVersion is the cluster version after the raise in a random run.
	newVersion = kvstore.IdempotencyVersion
	// scriptedVersion is the cluster version after the raise in a script, which has no keyed writes.
	scriptedVersion = kvstore.TTLVersion
)

// chooseVersion decides whether a starting server runs the old version. The old version cannot
// read a disk on which the cluster version has been raised.
func (n *node) chooseVersion(disk raft.Restored) {
	w := n.w
	mixedVersions := w.profile.hasMixedVersions() && !w.faultsEnded
	mayRunOld := mixedVersions && !isRaised(disk.Snapshot.Configuration) && !hasRaise(disk.Entries)
	const oldVersionOneIn = 3
	n.runsOldVersion = mayRunOld && w.rand.oneIn(oldVersionOneIn)
}

// isRaised reports whether the cluster version has been raised in c. A cluster begins at version 0.
func isRaised(c raft.Configuration) bool { return c.Version > 0 }

// hasRaise reports whether any of the entries is a configuration with a raised cluster version.
func hasRaise(entries []raft.Entry) bool {
	return slices.ContainsFunc(entries, func(e raft.Entry) bool {
		c, err := raft.DecodeConfiguration(e.Data)
		return e.Kind == raft.EntryConfiguration && err == nil && isRaised(c)
	})
}

// raiseVersion has the leader raise the cluster version, if all members are up and run the new
// version. A member may still restart with the old version before the raise reaches its disk.
func (w *world) raiseVersion() {
	leader := w.leader()
	if leader == nil || leader.runsOldVersion {
		return
	}
	for _, m := range leader.view.Configuration.Members {
		n := w.find(m.ID)
		if !n.up || n.runsOldVersion {
			return
		}
	}
	w.marks.hit(markRaised)
	w.recorder.write("raise %v", leader)
	request := func(done func(error)) { leader.replica.RaiseVersion(newVersion, done) }
	w.sendOperatorRequest(leader, request, func(err error) {
		if err != nil && !isExpectedError(err) {
			fail(trueResults, "raising the version ends in %v", err)
		}
	})
}

// versionsAllow reports whether the versions of two servers let a request pass between them. As in the
// handshake of package rpc, a server that knows of the raise does not connect with an old server. An
// old server also rejects a request whose entries contain the raise.
func versionsAllow(from, to *node, entries []raft.Entry) bool {
	requiresNew := func(n *node) bool { return !n.runsOldVersion && n.up && n.replica.Raft().Version() > 0 }
	versionsDiffer := from.runsOldVersion != to.runsOldVersion
	if versionsDiffer && (requiresNew(from) || requiresNew(to)) {
		from.w.marks.hit(markLeftBehind)
		return false
	}
	rejectsEntries := to.runsOldVersion && hasRaise(entries)
	return !rejectsEntries
}

// checkVersionOnApply checks that an old server applies no command that needs the new version, and
// no command that follows the raise in the log.
func (c *checker) checkVersionOnApply(n *node, i raft.Index, cmd []byte) {
	if !n.runsOldVersion {
		return
	}
	needs := kvstore.Needs(cmd)
	if needs >= newVersion {
		fail(knownCommands, "%v, of the earlier version, applies %d, which needs version %d", n, i, needs)
	}
	for _, conf := range c.configurationsUpTo(i) {
		if isRaised(conf.Configuration) {
			fail(knownCommands, "%v, of the earlier version, applies %d; the version of the cluster was raised at %d",
				n, i, conf.index)
		}
	}
}
