package explore

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// server is one server in one of its states. It never changes: an event makes a new one.
type server struct {
	core *raft.Raft
	raft.Status
	log         []raft.Entry
	readReplies [maxServers]raft.ReadIndexReply // its answer to each follower, in a level with reads

	disk     raft.Restored // a crash leaves this
	unsynced []raft.Save   // and loses these
}

const maxServers = 4

var ids = [maxServers]raft.NodeID{"n1", "n2", "n3", "n4"}

func placeOf(id raft.NodeID) int { return slices.Index(ids[:], id) }

// event is one thing that can happen to a server.
type event struct {
	kind  eventKind
	place uint8  // of the server in ids
	about uint32 // a message's number, or another server's place
}

type eventKind uint8

const (
	timeout   eventKind = iota // the election timer runs out
	heartbeat                  // a leader's heartbeat timer runs out
	propose                    // a client sends a command to a leader
	add                        // an operator asks a leader to add a server
	remove                     // or to remove one
	synced                     // its disk has synced everything that it got
	crash                      // the server crashes and starts again
	deliver                    // a message arrives
	expire                     // a leader gives up a request
	ask                        // a follower sends a request for a read index
	answer                     // that request arrives at a leader
)

// outcome is what an event makes of a server in one of its states. The core is a pure value, so
// this is always the same, and is computed once.
type outcome struct {
	next      uint32 // the number of the new state; 0 if the event is impossible
	sent      []uint32
	restarted uint8 // peers, as bits, to which a leader no longer replicates as before
	violation error
}

// driver carries out what the core asks for, as package replica does.
type driver struct {
	*explorer
	server
	place int
	sent  []*message
	reply *message // to the request that arrived, if it may have to wait for the disk
}

// after computes an outcome.
func (x *explorer) after(before *server, e event) (o outcome) {
	defer func() {
		if failed := recover(); failed != nil {
			o = outcome{violation: fmt.Errorf("assertion: %v", failed)}
		}
	}()
	d := &driver{explorer: x, server: *before, place: int(e.place)}
	d.core = before.core.Clone()
	if !d.happen(e) {
		return outcome{}
	}
	d.flush()
	next := d.server
	next.observe()
	if x.level.Reads {
		next.readReplies = readReplies(next.core)
	}
	for peer := range ids {
		if epoch := before.epoch(peer); epoch != 0 && (next.epoch(peer) != epoch || next.Term != before.Term) {
			o.restarted |= 1 << peer
		}
	}
	for _, m := range d.sent {
		if a := m.call.AppendEntries; a != nil && !m.isReply {
			m.abandoned = next.Term != a.Term || next.epoch(m.to) != a.Session
			a.Session = 0 // see inEpoch
		}
		o.sent = append(o.sent, x.messageNumber(m))
	}
	o.next, o.violation = x.serverNumber(&next), appendsOnly(before, &next)
	return o
}

func (s *server) observe() {
	s.Status = s.core.Status()
	s.log = s.core.LogEntries(1, s.LastIndex)
}

// epoch returns the leader's current epoch for a peer, or 0 if it does not replicate to that peer.
func (s *server) epoch(peer int) uint64 {
	for _, p := range s.Peers {
		if p.ID == ids[peer] {
			return p.Session
		}
	}
	return 0
}

// inEpoch returns the AppendEntries of a message, with the current epoch for its peer filled in.
// Messages store no epoch, so that states that differ only in their epochs count as the same.
func (s *server) inEpoch(m *message) raft.AppendEntriesArgs {
	a := *m.call.AppendEntries
	a.Session = s.epoch(m.peer())
	return a
}

// happen reports whether the event is possible.
func (d *driver) happen(e event) bool {
	var err error
	switch e.kind {
	case timeout:
		d.core.ElectionTimeout()
	case heartbeat:
		d.core.HeartbeatTimeout()
	case propose:
		_, _, err = d.core.Propose([]byte("x"))
	case add:
		_, _, err = d.core.AddLearner(raft.Member{ID: ids[e.about]})
	case remove:
		_, _, err = d.core.RemoveServer(ids[e.about])
	case synced:
		d.sync()
	case crash:
		d.core, d.unsynced = raft.New(d.level.config(d.place), d.disk), nil
	case deliver:
		d.deliver(d.messages.all[e.about])
	case expire:
		m := d.messages.all[e.about]
		d.core.HandleAppendEntriesFailed(ids[m.peer()], d.inEpoch(m))
	}
	return err == nil
}

func (d *driver) deliver(m *message) {
	reply := &message{from: m.to, to: m.from, call: m.call, isReply: true, abandoned: m.abandoned}
	atOnce := false
	switch c := m.call; {
	case m.isReply && c.RequestVote != nil:
		d.core.HandleRequestVoteReply(ids[m.from], *c.RequestVote, m.vote)
		return
	case m.isReply:
		d.core.HandleAppendEntriesReply(ids[m.from], d.inEpoch(m), m.entries)
		return
	case c.RequestVote != nil:
		reply.vote = d.core.HandleRequestVote(*c.RequestVote)
		atOnce = d.core.MayRefuseAtOnce(reply.vote)
	case c.AppendEntries != nil:
		reply.entries = d.core.HandleAppendEntries(*c.AppendEntries)
		atOnce = d.core.MayReplyAtOnce(*c.AppendEntries, reply.entries)
	default:
		d.core.HandleTimeoutNow(*c.TimeoutNow)
		return // the reply has nothing but a term
	}
	if atOnce {
		d.sent = append(d.sent, reply)
	} else {
		d.reply = reply
	}
}

// flush does what Replica.Flush does. In a level without crashes, disks sync at once.
func (d *driver) flush() {
	for again := true; again; {
		e := d.core.Effects()
		if e.Save.Seq != 0 {
			d.unsynced = append(slices.Clip(d.unsynced), e.Save)
		}
		waits := len(d.unsynced) > 0 && d.level.Crashes > 0
		d.send(e.Send, false)
		d.send(e.SendAfter, waits)
		if d.reply != nil {
			d.reply.held = waits
			d.sent, d.reply = append(d.sent, d.reply), nil
		}
		again = d.core.MoreToApply()
		if len(d.unsynced) > 0 && !waits {
			d.sync()
			again = true
		}
	}
}

func (d *driver) send(calls []raft.Call, held bool) {
	for _, c := range calls {
		d.sent = append(d.sent, &message{from: d.place, to: placeOf(c.To), call: c, held: held})
	}
}

func (d *driver) sync() {
	for _, s := range d.unsynced {
		d.disk = d.disk.After(s)
	}
	for _, s := range d.unsynced {
		d.core.Saved(s)
	}
	d.unsynced = nil
}

func (l Level) config(place int) raft.Config {
	return raft.Config{
		ID: ids[place], Rand: longest{}, NoPreVote: !l.PreVote, NoCheckQuorum: true,
		MaxBatchBytes: 16 << 10, // a larger one shrinks when requests fail, which makes more states
	}
}

// longest draws the longest timeout: here, a timer runs out when the search lets it.
type longest struct{}

func (longest) IntN(n int) int { return n - 1 }
