package sim

import (
	"slices"

	"dbdb/raft"
)

// In some runs only a quorum of the voters comes back when the faults end. The others keep a fault
// until the end of the run, and the survivors must do without them. A server that half works can
// keep a whole cluster from working (Cloudflare, 2020: it was heard and did not hear).

// permanentFault is a fault that lasts until the end of a run.
type permanentFault uint8

const (
	staysDown permanentFault = iota
	staysCut
	staysPaused
	staysMute // it hears, and no survivor hears it
	staysDeaf // it hears no survivor, and asks for votes again and again
	staysHung // its disk is silent, and some of its links may be cut; if it leads, it must give way
	permanentFaults
)

// drawSurvivors chooses a quorum, or nil if all servers are needed. No uncommitted configuration
// may make it too small. A leader may make voters of members that do not vote, so it is a
// majority of all members.
func (w *world) drawSurvivors() []*node {
	confs := w.check.configurations
	if len(confs) == 0 || slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up && n.operatorRequests > 0 }) {
		return nil
	}
	newest := confs[len(confs)-1]
	var voters []*node
	others := 0
	for _, n := range w.nodes {
		switch {
		case n.wiped:
		case newest.IsVoter(n.id) && n.damaged == nil:
			voters = append(voters, n)
		default:
			others++
		}
	}
	size := len(newest.Members)/2 + 1
	if len(voters) < size || len(voters)+others == size {
		return nil
	}
	if w.rand.IntN(3) == 0 && others > 0 {
		size += w.rand.IntN(len(voters) - size + 1)
	}
	w.rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	survivors := voters[:size]
	tooFew := func(c raft.Configuration) bool {
		return size <= len(c.Members)/2 || slices.ContainsFunc(survivors, func(n *node) bool { return !c.IsVoter(n.id) })
	}
	if slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.wiped && w.hasUncommitted(n, tooFew) }) {
		return nil
	}
	return survivors
}

// hasUncommitted reports whether a server's log has an uncommitted configuration for which f is
// true. It is not known which unsynced Saves a server that is down has, so there any counts.
func (w *world) hasUncommitted(n *node, f func(raft.Configuration) bool) bool {
	committed := raft.Index(len(w.check.committed))
	if !n.up {
		d := &n.model.durable
		isConfiguration := func(e entryID) bool { return e.kind == raft.EntryConfiguration }
		return slices.ContainsFunc(d.log[min(committed, d.last()):], isConfiguration) ||
			slices.ContainsFunc(n.model.unsynced, func(s raft.Save) bool {
				return slices.ContainsFunc(s.Entries, func(e raft.Entry) bool { return e.Kind == raft.EntryConfiguration })
			})
	}
	return slices.ContainsFunc(n.view.configurations, func(c configurationAt) bool {
		return c.index > committed && f(c.Configuration)
	})
}

// members returns the servers that must recover: the survivors, or all that the operator wants.
func (w *world) members() []*node {
	if w.survivors != nil {
		return w.survivors
	}
	return w.wanted()
}

// keepsFault reports whether a server does not come back when the faults end.
func (w *world) keepsFault(n *node) bool {
	return w.survivors != nil && !slices.Contains(w.survivors, n)
}

// keepFault gives a server its permanent fault. A server that asks for votes, and hears no answer
// or cannot save its own vote, disturbs a cluster without pre-votes or without the quorum check
// (thesis §4.2.3, §9.6).
func (w *world) keepFault(n *node) {
	fault := permanentFault(w.rand.IntN(int(permanentFaults)))
	disturbs := fault == staysDeaf || fault == staysHung
	if p := &w.profile.raft; disturbs && (p.NoPreVote || p.NoCheckQuorum) || n.damaged != nil {
		fault = staysDown
	}
	w.note("FAULT: until the end", n, uint64(fault))
	w.marks.hit(markStaysDown + mark(fault))
	if fault == staysDown {
		if n.up {
			n.crash(crashAnytime)
		}
		n.phase++ // cancels a planned restart
		return
	}
	if !n.up {
		n.start()
	}
	switch fault {
	case staysPaused:
		n.pausedUntil = 1 << 62
		return
	case staysHung:
		n.slowLog, n.slowFiles = true, true
		w.cutSomeLinks(n)
		return
	}
	for _, o := range w.nodes {
		if survives := !w.keepsFault(o); o != n {
			if fault == staysCut || fault == staysMute && survives {
				w.network.cut[n.place][o.place] = true
			}
			if fault == staysCut || fault == staysDeaf && survives {
				w.network.cut[o.place][n.place] = true
			}
		}
	}
}

// cutSomeLinks cuts about half of a server's links, in one direction or in both.
func (w *world) cutSomeLinks(n *node) {
	for _, o := range w.nodes {
		if o == n || w.rand.IntN(2) == 0 {
			continue
		}
		direction := w.rand.IntN(4)
		if direction != 0 {
			w.network.cut[n.place][o.place] = true
		}
		if direction != 1 {
			w.network.cut[o.place][n.place] = true
		}
	}
}

// strandLeader combines the faults of two servers: a faulty leader reaches only one survivor and
// the servers whose disks hang. With five voters, they may pass its quorum check but cannot commit.
func (w *world) strandLeader() {
	leader := w.leader()
	isHung := func(n *node) bool { return n != leader && n.up && n.slowLog }
	if leader == nil || !w.keepsFault(leader) || leader.view.Configuration.Voters() < 5 || !slices.ContainsFunc(w.nodes, isHung) {
		return
	}
	w.note("FAULT: depends on a hung follower until the end", leader)
	for _, o := range w.nodes {
		cut := o != leader && o != w.survivors[0] && !isHung(o)
		w.network.cut[leader.place][o.place], w.network.cut[o.place][leader.place] = cut, cut
	}
}
