package lab

import (
	"slices"
	"time"
)

const (
	// patience is enough even for a leader that goes back by one entry per heartbeat.
	patience = time.Minute
	// stepPatience is enough for several split votes in a row, and for the short logs of a step.
	stepPatience = 10 * time.Second
	// A leader is stable if its term has lasted longer than any election timeout.
	stableTime = longestTimeout + 300*ms
	// maxLogBytes is twice the size at which the instructions ask for a snapshot.
	maxLogBytes = 8192

	availableRule = "A connected majority makes progress (§2)"
	applyRule     = "Every server applies what is committed (§5.3)"
)

// checkProgress runs after the faults. First the whole cluster must work, and then a bare majority.
func (w *world) checkProgress() {
	for _, n := range w.nodes {
		w.checkJoins(n)
	}
	w.checkService(w.members())
	if w.Part == snapshotsPart {
		w.checkCompaction(w.members())
	}
	if w.hasJoining() {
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
	isAdded := func() bool { return isDone() || slices.Contains(w.lastLeader.saved.Log.members(), n.Member) }
	w.await(rule, isAdded, func() *gap { return w.joinGap(n) })
	hasJoined := func() bool {
		if n.process.isJoining { // In Figure 2, a new leader commits nothing until a client sends a command.
			_ = w.submit(w.lastLeader, w.commandOnX("set"))
		}
		return isDone()
	}
	w.await(rule, hasJoined, func() *gap { return w.joinGap(n) })
}

func (w *world) members() (nodes []*node) {
	for _, member := range w.committedMembers() {
		nodes = append(nodes, w.nodeOf(member))
	}
	return nodes
}

func (w *world) checkService(group []*node) {
	if len(group) > 1 { // Only its clients can show that a single server leads.
		w.awaitLeader(group, stableTime)
	}
	if w.Part < logPart {
		return
	}
	if len(group) > 1 {
		w.awaitCatchUp(group)
	}
	for _, n := range group {
		w.awaitService(group, n, "set")
		w.awaitService(group, n, "get")
	}
	w.awaitApplied(group)
}

// leaderOf returns the leader that a whole group has heard, in a term that has lasted for some time, or nil.
func (w *world) leaderOf(group []*node, lasting time.Duration) *node {
	term := group[0].saved.CurrentTerm
	t := w.term(term)
	for _, n := range group {
		knowsLeader := n == t.leader || t.hasHeardLeader[n]
		if n.saved.CurrentTerm != term || !knowsLeader || w.now()-n.termBegan < lasting {
			return nil
		}
	}
	if !slices.Contains(group, t.leader) {
		return nil
	}
	return t.leader
}

func (w *world) awaitLeader(group []*node, lasting time.Duration) *node {
	hasLeader := func() bool { return w.leaderOf(group, lasting) != nil }
	w.await(availableRule, hasLeader, func() *gap { return w.electionGap(group) })
	return w.leaderOf(group, lasting)
}

// awaitService sends commands to a node until one is acknowledged.
func (w *world) awaitService(group []*node, n *node, op string) {
	var command Command
	var err error
	isServed := func() bool {
		command = w.commandOnX(op)
		err = w.submit(n, command)
		return err == nil
	}
	w.await(availableRule, isServed, func() *gap { return w.commandGap(group, n, command, err) })
}

// awaitCatchUp waits, without clients, until the followers have applied what their leader has. It looks for the leader
// each time, because a new leader may know of fewer commits until a client sends a command.
func (w *world) awaitCatchUp(group []*node) {
	applied := 0
	hasCaughtUp := func() bool {
		leader := w.leaderOf(group, stableTime)
		if leader == nil {
			return false
		}
		applied = leader.process.lastApplied
		return !slices.ContainsFunc(group, func(n *node) bool { return n.process.lacksCommandThrough(applied) })
	}
	w.await(applyRule, hasCaughtUp, func() *gap { return w.entryGap(group, applied) })
}

func (w *world) awaitApplied(group []*node) {
	committed := len(w.committed)
	for _, n := range group {
		hasApplied := func() bool { return !n.process.lacksCommandThrough(committed) }
		w.await(applyRule, hasApplied, func() *gap { return w.entryGap(group, committed) })
	}
}

// checkCompaction writes more than a log may keep.
func (w *world) checkCompaction(group []*node) {
	w.weather.padding = maxLogBytes
	w.awaitService(group, group[0], "del") // A set would also slow down the later snapshots.
	w.weather.padding = 0
	large := w.visible
	w.awaitApplied(group)
	for _, n := range group {
		hasSnapshot := func() bool {
			return !slices.ContainsFunc(n.saved.Log.Entries, isLarge) && n.saved.Log.last().index >= large
		}
		w.await("Take a snapshot after 4096 bytes"+ofThisLab, hasSnapshot, func() *gap {
			return blame(n, "%v has saved no snapshot through entry %v, although it has applied more than %d bytes of entries.",
				n, w.committed[large-1].id(), maxLogBytes).about(w.committed[large-1].id())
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

// await fails with the first missing fact, unless isDone becomes true in time.
func (w *world) await(rule string, isDone func() bool, explain func() *gap) {
	limit := patience
	if w.story != nil {
		limit = stepPatience
	}
	began := w.now()
	for !isDone() {
		if w.now() > began+limit {
			missing := explain()
			w.failOn(missing.entry, missing.node, rule, "the test stops waiting. "+missing.format, missing.args...)
		}
		w.sleep(100 * ms)
	}
}
