package lab

import (
	"fmt"
	"slices"
	"time"
)

const (
	// patience is enough even for a leader that goes back by one entry per heartbeat.
	patience = time.Minute
	// A leader is stable if its term has lasted longer than any election timeout.
	stableTime = longestTimeout + 300*ms
	// maxLogBytes is twice the size at which the instructions ask for a snapshot.
	maxLogBytes = 8192

	availableRule = "A connected majority makes progress (§2)"
)

// checkProgress runs after the faults. First the whole cluster must work, and then a bare majority.
func (w *world) checkProgress() {
	for _, n := range w.nodes {
		w.checkJoins(n)
	}
	w.checkService(w.members())
	if w.part == snapshotsPart {
		w.checkCompaction()
		w.checkNamesake()
	}

	majority := w.members()
	random := w.random("majority")
	random.Shuffle(len(majority), func(i, j int) { majority[i], majority[j] = majority[j], majority[i] })
	majority = majority[:len(majority)/2+1]
	w.isolate(majority...)
	w.sleep(stableTime)
	w.checkService(majority)
}

// checkJoins waits for a node to restart, and to join if it asks to.
func (w *world) checkJoins(n *node) {
	const rule = "A new server joins (thesis §4.1)"
	isDone := func() bool { return n.process.isUp() && !n.process.isJoining }
	complaint := fmt.Sprintf("no leader has added %v, which keeps asking through %v.", n, n.contact)
	w.await(n, rule, complaint, func() bool { return isDone() || slices.Contains(w.lastLeader.saved.Log.members(), n.Member) })
	complaint = fmt.Sprintf("a leader has added %v, but its hasJoined returns false. Has it caught up?", n)
	w.await(n, rule, complaint, func() bool {
		if n.process.isJoining { // In Figure 2, a new leader commits nothing until a client sends a command.
			w.submit(w.lastLeader, w.newCommand(w.random("join", n.ID)))
		}
		return isDone()
	})
}

func (w *world) members() (nodes []*node) {
	for _, member := range w.committedMembers() {
		nodes = append(nodes, w.nodeOf(member))
	}
	return nodes
}

func (w *world) checkService(group []*node) {
	complaint := fmt.Sprintf("%v have no leader that they all hear, and that keeps its term for %v.", group, stableTime)
	w.await(nil, availableRule, complaint, func() bool { return w.hasStableLeader(group) })
	if w.part < logPart {
		return
	}
	for _, n := range group {
		w.awaitService(n, "set")
		w.awaitService(n, "get")
	}
	committed := len(w.committed)
	for _, n := range group {
		complaint := fmt.Sprintf("%v has not applied the committed entries through index %d.", n, committed)
		w.await(n, "Every server applies what is committed (§5.3)", complaint, func() bool { return !n.process.lacksCommandThrough(committed) })
	}
}

func (w *world) hasStableLeader(group []*node) bool {
	if len(group) == 1 {
		return true // Only its clients can show that a single server leads.
	}
	term := group[0].saved.CurrentTerm
	t := w.term(term)
	for _, n := range group {
		knowsLeader := n == t.leader || t.hasHeardLeader[n]
		if n.saved.CurrentTerm != term || !knowsLeader || w.now()-n.termBegan < stableTime {
			return false
		}
	}
	return slices.Contains(group, t.leader)
}

// awaitService sends commands to a node until one is acknowledged.
func (w *world) awaitService(n *node, op string) {
	random := w.random("recovery", n.ID)
	complaint := fmt.Sprintf("no %s of a client of %v has succeeded.", op, n)
	w.await(nil, availableRule, complaint, func() bool {
		command := w.newCommand(random)
		command.Op = op
		return w.submit(n, command)
	})
}

// checkCompaction writes more than a log may keep.
func (w *world) checkCompaction() {
	w.weather.padding = maxLogBytes
	w.awaitService(w.nodes[0], "del") // A set would also slow down the later snapshots.
	w.weather.padding = 0
	large := w.visible
	for _, n := range w.members() {
		complaint := fmt.Sprintf("%v has saved no snapshot through entry %d, although its entries exceed %d bytes.", n, large, maxLogBytes)
		w.await(n, "Take a snapshot after 4096 bytes"+ofThisLab, complaint, func() bool {
			return !slices.ContainsFunc(n.saved.Log.Entries, isLarge) && n.saved.Log.last().index >= large
		})
	}
}

const namesakeRule = "Each member has a name of its own" + ofThisLab

// namesake is node1 after it has lost its file.
func (w *world) namesake() Member {
	member := w.nodes[0].Member
	member.Incarnation = "second"
	return member
}

func (w *world) checkNamesake() {
	err := w.lastLeader.process.callLeader(addServer, w.namesake(), new(struct{}))
	if err == nil {
		w.fail(w.lastLeader, namesakeRule, "AddServer returns no error for a second server with the name %v.", w.namesake())
	}
}

func isLarge(entry Entry) bool { return len(entry.Command.Value) > maxLogBytes }

func (w *world) await(culprit *node, rule, complaint string, isDone func() bool) {
	deadline := w.now() + patience
	for !isDone() {
		if w.now() > deadline {
			w.fail(culprit, rule, "after %.0f s without a new fault, %s%s", patience.Seconds(), complaint, w.describeStall(culprit))
		}
		w.sleep(100 * ms)
	}
}

// describeStall adds the calls that may have left a node behind, which can be much older than the last events.
func (w *world) describeStall(culprit *node) string {
	text := ""
	for _, n := range w.nodes {
		if n.isMember() && !slices.Contains(w.lastLeader.saved.Log.members(), n.Member) {
			text += fmt.Sprintf("\n  Do the elections of %v, which is not a member, depose each leader (§6)?", n)
		}
		if culprit != nil && n != culprit {
			continue
		}
		if n.joinError != nil && n.process.isJoining {
			text += fmt.Sprintf("\n  The last AddServer for %v has failed: %v", n, n.joinError)
		}
		if c := n.lastCall; c != nil {
			text += fmt.Sprintf("\n  A leader's last call to %v: %v from %v at %.4fs", n, c, c.from, c.sentAt.Seconds())
			if c.hasFailed {
				text += ", which has failed"
			}
		}
		if c := n.lastAccepted; c != nil && c != n.lastCall {
			text += fmt.Sprintf("\n  The last call that %v has accepted: %v from %v at %.4fs", n, c, c.from, c.sentAt.Seconds())
		}
	}
	return text
}
