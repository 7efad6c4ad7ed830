package lab

// A follower must handle every request that a correct leader could send. The leader under test may never send some
// of them, so this file invents them.

import (
	"fmt"
	"reflect"
	"slices"
	"time"
)

// duplicate delivers some requests a second time. It turns an AppendEntries into one with fewer entries, or into a
// snapshot of committed entries.
func (w *world) duplicate(original *call) {
	if !chance(original.random, w.weather.duplicated) {
		return
	}
	random := original.randomFor("duplicate")
	var c *call
	switch {
	case w.Part == electionsPart: // Short requests belong to part 2, which has a step that explains them.
		c = original.withFirstEntries(len(original.Entries))
	case w.Part == snapshotsPart && original.LeaderCommit > 0 && chance(random, 0.1):
		c = w.inventSnapshot(original, max(1, original.LeaderCommit-random.IntN(3)))
	default:
		c = original.withFirstEntries(random.IntN(len(original.Entries) + 1))
	}
	w.after(upTo(random, pick(random, ms, 200*ms, callTimeout)), func() {
		if !w.travel(link{c.from.node, c.to}, random) || !c.to.process.isUp() {
			return
		}
		if !c.isInvented {
			w.note(c.to, "the network duplicates the next request, which %v has sent at %.4fs", c.from, c.sentAt.Seconds())
		}
		_, _ = w.deliver(c) // Nobody waits for the reply.
	})
}

// overtake runs when an AppendEntries arrives. It may first deliver a request that is awkward for this follower.
func (w *world) overtake(c *call) {
	p := c.to.process
	if c.method != appendEntries || !p.isUp() || c.LeaderCommit <= p.lastApplied {
		return
	}
	random := c.randomFor("overtake")
	conflict := slices.IndexFunc(c.Entries, func(e Entry) bool { return p.saved.Log.conflictsWith(e.id()) })
	var invented *call
	switch {
	case conflict >= 0 && chance(random, w.weather.shortened):
		invented = c.withFirstEntries(conflict) // The follower must not commit the entry that another leader has left.
	case w.Part == snapshotsPart && chance(random, w.weather.duplicated/2):
		invented = w.inventSnapshot(c, c.LeaderCommit) // The follower must keep its later entries.
	default:
		return
	}
	_, _ = w.deliver(invented) // Nobody waits for the reply.
	w.sleep(2 * tickInterval)  // The follower may apply what it has committed before the real request repairs its log.
}

// interruptApplying runs when a follower has accepted a request. If the follower pauses before it has applied the
// newly committed entries, it gets a later snapshot meanwhile.
func (w *world) interruptApplying(c *call) {
	leader, follower := c.from, c.to.process
	committed := min(c.LeaderCommit, c.lastNew())
	isApplying := func() bool { return follower.isUp() && follower.lastApplied < committed }
	if w.Part != snapshotsPart || w.untilPausesEnd() == 0 || !isApplying() {
		return
	}
	w.spawn(func() {
		for range longestPause / (10 * ms) {
			w.sleep(10 * ms)
			if isApplying() && leader.saved.CurrentTerm == c.Term && leader.lastApplied > committed {
				snapshot := w.inventSnapshot(c, leader.lastApplied)
				snapshot.sentAt = w.now()
				_, _ = w.deliver(snapshot) // Nobody waits for the reply.
				return
			}
		}
	})
}

// withFirstEntries copies a request, with only some of its entries.
func (c *call) withFirstEntries(count int) *call {
	short := c.from.newCall(c.to.Member, c.method, c.args.Interface())
	short.sentAt = c.sentAt
	if count < len(c.Entries) {
		short.isInvented = true
		short.Entries = short.Entries[:count]
		reflect.Indirect(short.args.Elem()).FieldByName("Entries").SetLen(count)
	}
	return short
}

func (w *world) inventSnapshot(original *call, index int) *call {
	args := request{Term: original.Term, LeaderID: original.LeaderID, Snapshot: w.snapshotThrough(index)}
	c := original.from.newCall(original.to.Member, installSnapshot, args)
	c.sentAt = original.sentAt
	c.isInvented = true
	return c
}

// describeInvention tells the student if a server has failed while it was handling an invented request.
func (p *Process) describeInvention(failedAt time.Duration) string {
	if p == nil || p.lastInvented == nil {
		return ""
	}
	c := p.lastInvented
	if c.handledAt != 0 && c.handledAt != failedAt {
		return ""
	}
	return fmt.Sprintf("\nThe lab has invented %v.\nYour leader has not sent that request, but a correct leader could have, so %v must handle it.", c, p)
}
