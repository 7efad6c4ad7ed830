// Package replica connects the core of package raft with a disk, a transport and a state
// machine. It has no goroutines, locks or clock, so the same code runs in production, owned
// by the loop of package node, and in the simulator.
//
// Flush enforces durability. Figure 2 says of the persistent state: "updated on stable
// storage before responding to RPCs". The core returns a reply at once, as a value, and the
// replica holds it back until the state it depends on is durable. To the other servers, a
// reply that waits looks like a slow network, and one that a crash destroys like a lossy
// network; Raft tolerates both.
package replica

import (
	"cmp"
	"fmt"
	"slices"

	"dbdb/raft"
)

// Config is what a Replica consists of.
type Config struct {
	Raft         raft.Config
	Disk         Disk
	Snapshots    Snapshots
	Transport    Transport
	StateMachine StateMachine
	// ReadTimeoutTicks is how long a read, or a configuration change, waits for its turn.
	// Default 200.
	ReadTimeoutTicks int
	// MaxReads bounds the pending reads; more get raft.ErrBusy. Default 65,536.
	MaxReads int
	// SnapshotBytes is how much the log grows, at least, before the next snapshot replaces it.
	// Default 16 MiB.
	SnapshotBytes int
	// Failed reports a disk error, or a raft.ErrNewerVersion. The process must end: the disk may
	// have lost data, or there is a command that this version cannot carry out.
	Failed func(error)
	// Forged, if set, gets the term of each message that was dropped because of it.
	Forged func(raft.Term)
}

// Result is where a command is in the log, and what the state machine returned.
type Result struct {
	Index raft.Index
	Term  raft.Term
	Value []byte
}

// Replica is one server. Flush ends a batch of inputs. Not safe for concurrent use.
type Replica struct {
	cfg  Config
	raft *raft.Raft
	now  int // ticks since the start

	heard int // messages of leaders

	replies []func() // to the RPCs of this batch
	saves   []*save  // submitted to the disk, not durable yet, oldest first
	unsaved int      // bytes of their entries
	savedAt int      // the tick at which the newest of them became durable, or there were none

	lastApplied  raft.Index
	waiters      waiters
	reads        reads
	changes      changes
	transfers    []func(error) // the clients of the leadership transfer in progress
	transferTerm raft.Term     // in which it began
	snapshots    snapshots

	ledTerm    raft.Term          // the term that this server leads, or 0
	configured raft.Configuration // the newest that the transport got
	closed     bool
}

// save is a Save in flight, and the messages that wait for it.
type save struct {
	raft.Save
	replies   []func()
	sendAfter []raft.Call
}

// New starts a replica with what its disk held. The state machine must hold the state of
// disk.Snapshot. New panics if cfg is invalid, as raft.New does.
func New(cfg Config, disk raft.Restored) *Replica {
	cfg.ReadTimeoutTicks = cmp.Or(cfg.ReadTimeoutTicks, 200)
	cfg.MaxReads = cmp.Or(cfg.MaxReads, 1<<16)
	cfg.SnapshotBytes = cmp.Or(cfg.SnapshotBytes, 16<<20)
	p := &Replica{cfg: cfg, raft: raft.New(cfg.Raft, disk), lastApplied: disk.Snapshot.Index}
	p.configureTransport()
	return p
}

// Raft returns the core, for inspection.
func (p *Replica) Raft() *raft.Raft { return p.raft }

// LastApplied is the index of the last entry that the state machine has applied.
func (p *Replica) LastApplied() raft.Index { return p.lastApplied }

// Tick advances time by one tick.
func (p *Replica) Tick() {
	p.now++
	if len(p.saves) == 0 {
		p.savedAt = p.now
	}
	p.raft.Tick()
	p.noticeTransfer() // before a hung disk begins the next one
	p.raft.DiskSilent(p.now - min(p.savedAt, p.snapshots.readAt(p.now)))
	now := p.now
	if p.raft.RemovedAt() > 0 { // no leader sends what the reads wait for
		now += p.cfg.ReadTimeoutTicks
	}
	p.reads.tick(now)
	if sm, ok := p.cfg.StateMachine.(Timekeeper); ok {
		sm.Tick(p.leads(), func(cmd []byte) (err error) {
			p.Propose(cmd, func(_ Result, refused error) { err = refused })
			return err
		})
	}
}

// leads returns the term that this server leads, or 0.
func (p *Replica) leads() raft.Term {
	if p.raft.State() != raft.Leader {
		return 0
	}
	return p.raft.Term()
}

// maxUnsavedBytes bounds the entries that wait for the disk of a leader. The followers may commit
// them without it, so the bound on uncommitted entries does not keep a hung disk from filling
// the memory.
const maxUnsavedBytes = 64 << 20

// Propose replicates a command. done gets its result when it is applied, or an error. The
// log keeps cmd, so the caller must not change it afterwards.
func (p *Replica) Propose(cmd []byte, done func(Result, error)) {
	if p.closed {
		done(Result{}, raft.ErrStopped)
		return
	}
	if p.unsaved > maxUnsavedBytes {
		done(Result{}, raft.ErrBusy)
		return
	}
	p.noticeLeadership()
	index, term, err := p.raft.Propose(cmd)
	if err != nil {
		done(Result{}, err)
		return
	}
	p.waiters.add(index, term, done)
}

// RequestVote handles another server's RPC. It calls done when the reply may leave. As the
// other methods for RPCs do, it drops a forged request.
func (p *Replica) RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	if p.isForged(a.Term) {
		return
	}
	reply := p.raft.HandleRequestVote(a)
	p.replies = append(p.replies, func() { done(reply) })
}

// AppendEntries handles another server's RPC. It calls done when the reply may leave.
func (p *Replica) AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	if p.isForged(a.Term) {
		return
	}
	reply := p.raft.HandleAppendEntries(a)
	if reply.Term == a.Term {
		p.heard++
	}
	if p.raft.MayReplyAtOnce(a, reply) {
		done(reply)
		return
	}
	p.replies = append(p.replies, func() { done(reply) })
}

// Flush ends a batch of inputs and carries out what they asked for. "Durable before it
// leaves" is decided here and nowhere else:
//
// Calls in Send leave at once. The Save goes to the disk. The batch's replies and the calls
// in SendAfter leave when the Save is durable. A batch without a Save waits for the last
// Save in flight: a repeated AppendEntries changes nothing, but its success promises what
// an earlier batch is still writing.
func (p *Replica) Flush() {
	if p.closed {
		return
	}
	p.reads.ask(p)
	p.changes.propose(p)
	e := p.raft.Effects()
	p.configureTransport()
	p.send(e.Send)
	p.save(e.Save, e.SendAfter)
	p.apply(e.Apply)
	if p.closed {
		return
	}
	p.reads.confirmed(p, e.Reads)
	p.noticeLeadership()
	p.noticeTransfer()
	p.snapshots.take(p)
}

func (p *Replica) save(s raft.Save, sendAfter []raft.Call) {
	replies := p.replies
	p.replies = nil
	if s.Seq != 0 {
		held := &save{Save: s, replies: replies, sendAfter: sendAfter}
		p.saves = append(p.saves, held)
		p.unsaved += s.EntryBytes()
		p.cfg.Disk.Save(s, func(err error) { p.saved(held, err) })
		return
	}
	if n := len(p.saves); n > 0 {
		last := p.saves[n-1]
		last.replies = append(last.replies, replies...)
		last.sendAfter = append(last.sendAfter, sendAfter...)
		return
	}
	p.release(replies, sendAfter)
}

// saved is an input, like an RPC: the disk reports that s is durable.
func (p *Replica) saved(s *save, err error) {
	if p.closed {
		return
	}
	if err != nil {
		p.fail(err)
		return
	}
	if p.saves[0] != s {
		panic("replica: the disk reordered Saves")
	}
	p.saves, p.savedAt = p.saves[1:], p.now
	p.unsaved -= s.EntryBytes()
	p.raft.Saved(s.Save)
	p.release(s.replies, s.sendAfter)
}

func (p *Replica) fail(err error) {
	p.Close()
	p.cfg.Failed(err)
}

func (p *Replica) release(replies []func(), calls []raft.Call) {
	for _, reply := range replies {
		reply()
	}
	p.send(calls)
}

func (p *Replica) send(calls []raft.Call) {
	for _, c := range calls {
		switch {
		case c.RequestVote != nil:
			p.requestVote(c.To, *c.RequestVote)
		case c.AppendEntries != nil:
			p.appendEntries(c.To, *c.AppendEntries)
		case c.InstallSnapshot != nil:
			p.installSnapshot(c.To, *c.InstallSnapshot)
		case c.TimeoutNow != nil:
			p.timeoutNow(c.To, *c.TimeoutNow)
		}
	}
}

// requestVote ignores a pre-vote that was asked for before a leader was heard again. On a slow link,
// it would come when the leader is silent for the next moment, and depose it.
func (p *Replica) requestVote(to raft.NodeID, a raft.RequestVoteArgs) {
	heard := p.heard
	p.cfg.Transport.RequestVote(to, a, func(reply raft.RequestVoteReply, err error) {
		if a.PreVote && p.heard != heard {
			reply.VoteGranted = false
		}
		if err == nil && !p.closed && !p.isForged(reply.Term) {
			p.raft.HandleRequestVoteReply(to, a, reply)
		}
	})
}

func (p *Replica) appendEntries(to raft.NodeID, a raft.AppendEntriesArgs) {
	p.cfg.Transport.AppendEntries(to, a, func(reply raft.AppendEntriesReply, err error) {
		switch {
		case p.closed:
		case err != nil, p.isForged(reply.Term):
			p.raft.HandleAppendEntriesFailed(to, a)
		default:
			p.raft.HandleAppendEntriesReply(to, a, reply)
		}
	})
}

func (p *Replica) apply(entries []raft.Entry) {
	for _, e := range entries {
		var value []byte
		if e.Kind == raft.EntryCommand {
			if err := p.check(e); err != nil {
				p.fail(err)
				return
			}
			value = p.cfg.StateMachine.Apply(e.Index, e.Data)
		}
		p.lastApplied = e.Index
		p.waiters.applied(e, value)
	}
	if len(entries) > 0 {
		p.reads.applied(p.lastApplied)
	}
}

func (p *Replica) check(e raft.Entry) error {
	if sm, ok := p.cfg.StateMachine.(Checker); ok {
		if err := sm.Check(e.Data); err != nil {
			return fmt.Errorf("cannot apply index %d: %w", e.Index, err)
		}
	}
	return nil
}

// noticeLeadership answers the requests that depended on this server's leadership when it
// ends. In Flush it runs after apply, so a command that is applied in the same batch
// succeeds. It also runs before a new request is added, which would else count for a
// leadership that has just ended.
func (p *Replica) noticeLeadership() {
	led := p.leads()
	if p.ledTerm != 0 && led != p.ledTerm {
		p.waiters.fail(raft.ErrOutcomeUnknown)
		p.changes.fail(raft.ErrNotLeader)
		p.reads.leadershipLost()
	}
	p.ledTerm = led
}

// configureTransport compares the members, not the index of their configuration: a new
// leader may have put another one there.
func (p *Replica) configureTransport() {
	if c := p.raft.Contacts(); !slices.Equal(c.Members, p.configured.Members) {
		p.configured = c
		p.cfg.Transport.Configure(c)
	}
}

// Close answers all pending requests. It drops the replies to RPCs that wait for the disk, as
// a crash would.
func (p *Replica) Close() {
	if p.closed {
		return
	}
	p.closed = true
	p.replies, p.saves = nil, nil
	p.waiters.fail(raft.ErrOutcomeUnknown)
	p.changes.fail(raft.ErrStopped)
	if p.raft.MayStillHandOver() {
		p.answerTransfers(raft.ErrOutcomeUnknown)
	}
	p.answerTransfers(raft.ErrStopped)
	p.reads.fail(raft.ErrStopped)
}
