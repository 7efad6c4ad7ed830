package sim

import (
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// In some runs, each server that starts has this version of the program or an earlier one, as in an
// upgrade that is tried, undone and tried again. A server of the earlier version refuses a configuration
// with the version of the cluster. If it applied anything after one, it would skip what it does not know.

const (
	newVersion      = kvstore.IdempotencyVersion // what the leader raises the cluster to in a random run
	scriptedVersion = kvstore.TTLVersion         // and in a script, which has no keyed writes
)

// chooseProgram decides which version a server starts with. One of the earlier version cannot read a log
// that has the version of the cluster.
func (n *node) chooseProgram(disk raft.Restored) {
	w := n.w
	n.old = w.profile.raiseEvery > 0 && !w.faultFree && !isRaised(disk.Snapshot.Configuration) && !hasRaise(disk.Entries) && w.rand.IntN(3) == 0
}

func isRaised(c raft.Configuration) bool { return c.Version > 0 }

func hasRaise(entries []raft.Entry) bool {
	return slices.ContainsFunc(entries, func(e raft.Entry) bool {
		c, err := raft.DecodeConfiguration(e.Data)
		return e.Kind == raft.EntryConfiguration && err == nil && isRaised(c)
	})
}

// raise has a leader raise the version of the cluster if all its members run the new program.
func (w *world) raise() {
	leader := w.leader()
	if leader == nil || leader.old {
		return
	}
	for _, m := range leader.view.Configuration.Members {
		if n := w.find(m.ID); !n.up || n.old {
			return
		}
	}
	w.marks.hit(markRaised)
	w.recorder.write("raise %v", leader)
	w.ask(leader, func(done func(error)) { leader.replica.RaiseVersion(newVersion, done) }, func(err error) {
		if err != nil && !isOneOf(err) {
			fail(trueAnswers, "raising the version ends in %v", err)
		}
	})
}

// speaks reports whether two servers have a connection, and the message may pass. See hello.go of package
// rpc for the rule.
func speaks(from, to *node, args any) bool {
	leftBehind := func(n *node) bool { return !n.old && n.up && n.replica.Raft().Version() > 0 }
	if from.old != to.old && (leftBehind(from) || leftBehind(to)) {
		from.w.marks.hit(markLeftBehind)
		return false
	}
	a, isAppend := args.(raft.AppendEntriesArgs)
	return !to.old || !isAppend || !hasRaise(a.Entries)
}

// appliesWhatItKnows: no server of the earlier version applies an entry after the raise, or a
// command that needs it.
func (c *checker) appliesWhatItKnows(n *node, i raft.Index, cmd []byte) {
	if !n.old {
		return
	}
	if needs := kvstore.Needs(cmd); needs >= newVersion {
		fail(knownCommands, "%v, of the earlier version, applies %d, which needs version %d", n, i, needs)
	}
	for _, conf := range c.configurationsUpTo(i) {
		if isRaised(conf.Configuration) {
			fail(knownCommands, "%v, of the earlier version, applies %d; the version of the cluster was raised at %d", n, i, conf.index)
		}
	}
}
