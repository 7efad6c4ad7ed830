package sim

import (
	"errors"
	"fmt"
	"slices"

	"dbdb/kvstore"
	nodesession "dbdb/kvstore/session"
	"dbdb/raft"
	"dbdb/raft/replica"
)

type operationKind uint8

const (
	opSet operationKind = iota
	opDel
	opGet
	opOpen // a session
	opRenew
)

// outcome is what a client knows of its operation.
type outcome uint8

const (
	pending outcome = iota // or unknown: the client gave up, or the server crashed
	done
	refused // certainly not carried out
)

// operation is one request of a client.
type operation struct {
	client int
	kind   operationKind
	key    string
	value  string // to write, or that a read found; "" if there is none
	data   []byte // the command of a write that was sent

	session     raft.Index // of a write; 0 if it has none
	slot        int
	seq         uint64
	conditional bool // it needs its key to have index ifIndex
	ifIndex     raft.Index
	ttl         int
	expiry      bool // it is a leader's, for a key whose ttl is over

	accepted *accepted       // the write that this one is, or is an attempt of
	keyed    *keyedWrite     // the write with an idempotency key that this one is an attempt of
	reply    *replica.Result // that the server gave to a client that waited

	sum   uint64 // of the command
	tries int    // how often the command was sent before
	node  *node

	sentAt    int64 // in virtual time; of a write that is sent again: the first time
	call, ret int64 // on the clients' logical clock, on which each moment has its own number
	outcome   outcome
	over      bool           // the client no longer waits
	answered  bool           // by the server
	unknown   bool           // the server answered that the outcome is unknown
	result    kvstore.Result // of a write, by the server's answer
	before    raft.Index     // of a read: the highest index that a client knew before
	request   uint64         // of a read: the server's number for it
	index     raft.Index     // of a read: the read index that the leader gave for it
}

// clients send reads and writes to all servers, and remember the answers.
type clients struct {
	w          *world
	clock      int64
	history    []*operation
	commands   map[uint64]*command           // by their sum; looked up, never ranged over
	doneAt     map[raft.Index]*operation     // by the servers' answers; looked up, never ranged over
	effects    []effect                      // of the committed commands, in the order of the log
	results    map[raft.Index]kvstore.Result // of the state machines, for each entry; looked up, never ranged over
	sessions   [][]*session                  // by client: those that it has opened
	openings   int                           // committed
	keyIndex   map[string]raft.Index         // last known to any client; looked up, never ranged over
	promises   map[raft.Index]*promise       // by the index of a set with a ttl; looked up, never ranged over
	accepted   []*accepted
	keyed      []*keyedWrite
	executions []raft.Index // of keyed writes, in log order
	accepting  [acceptingNodes]*nodesession.Client
	open       [][]*operation // by server: sent to its present process, not answered
	hints      []int          // by client: the last known leader
	lastKnown  raft.Index     // highest index of a write that was acknowledged or read
	keyUses    []int
	idle       bool // all clients, for a while

	writes, reads int
}

// usesOfKey bounds the history of a key, which the linearizability checker searches. After so many
// operations a new key takes its place.
const usesOfKey = 200

func newClients(w *world) *clients {
	return &clients{
		w: w, commands: map[uint64]*command{}, doneAt: map[raft.Index]*operation{},
		results: map[raft.Index]kvstore.Result{}, sessions: make([][]*session, w.profile.clients), keyIndex: map[string]raft.Index{},
		promises: map[raft.Index]*promise{},
		open:     make([][]*operation, w.profile.nodes), hints: make([]int, w.profile.clients),
		keyUses: make([]int, w.profile.keys),
	}
}

func (c *clients) begin() {
	for client := range c.w.profile.clients {
		c.think(client)
	}
}

// think plans a client's next operation.
func (c *clients) think(client int) {
	w := c.w
	w.at(millisecond+w.rand.exponential(w.profile.think), func() {
		switch {
		case w.faultFree:
		case c.idles():
			c.think(client)
		default:
			switch op := c.draw(client); {
			case op.keyed != nil:
				c.beginKeyed(op)
			case op.accepted != nil:
				c.accept(op, c.next)
			default:
				c.ask(op, c.next)
			}
		}
	})
}

// idles lets all clients pause sometimes.
func (c *clients) idles() bool {
	p := &c.w.profile
	switch {
	case p.idleOn == 0:
	case c.idle:
		c.idle = !c.w.rand.perMille(p.idleOff)
	case c.w.rand.perMille(p.idleOn):
		c.w.marks.hit(markIdle)
		c.idle = true
	}
	return c.idle
}

// draw chooses a client's operation.
func (c *clients) draw(client int) *operation {
	w, p := c.w, &c.w.profile
	op := &operation{client: client, kind: opSet, key: c.drawKey(), node: w.nodes[c.hints[client]]}
	switch k := w.rand.IntN(1000); {
	case k < p.readShare:
		op.kind = opGet
	case k < p.readShare+p.removeShare:
		op.kind = opDel
	}
	c.drawTTL(op)
	if op.kind == opGet || w.rand.IntN(5) == 0 || !op.node.up {
		op.node = w.anyNode()
	}
	switch {
	case op.kind == opGet, op.kind == opRenew:
	case c.drawsKey():
		op.keyed = new(keyedWrite)
	case p.accepted > 0 && w.rand.perMille(p.accepted):
		op.accepted = new(accepted)
	case p.newSessions > 0:
		c.number(op)
	}
	return op
}

func (c *clients) drawKey() string {
	k := c.w.rand.IntN(len(c.keyUses))
	c.keyUses[k]++
	return fmt.Sprintf("k%d.%d", k, c.keyUses[k]/usesOfKey)
}

// ask sends an operation. It calls then once: when the client has an answer, or gives up.
func (c *clients) ask(op *operation, then func(*operation)) {
	w, n := c.w, op.node
	if !n.up {
		w.at(millisecond, func() { then(op) })
		return
	}
	w.recorder.asks(op)
	c.clock++
	op.call, op.before, op.sentAt = c.clock, c.lastKnown, w.now
	c.history = append(c.history, op)
	c.open[n.place] = append(c.open[n.place], op)
	timeout := w.profile.clientTimeout
	if w.faultFree && op.accepted != nil {
		// These retries never end. Without backoff, they could keep a slow cluster overloaded for good.
		op.accepted.backoff += timeout
		timeout = min(op.accepted.backoff, acceptDeadline)
	}
	w.at(timeout, func() { c.finish(op, then) })
	if op.kind == opGet {
		w.note("is asked to read", n, uint64(len(c.history)))
		n.reads++
		op.request = n.reads
		n.input(func() {
			n.replica.Read(func(err error) { c.readAnswered(op, err, then) })
		})
		return
	}
	if op.kind == opRenew {
		c.renew(op, then)
		return
	}
	cmd := c.send(op)
	w.note("is asked to write", n, uint64(len(c.history)), op.sum)
	n.input(func() {
		n.replica.Propose(cmd, func(res replica.Result, err error) { c.writeAnswered(op, res, err, then) })
	})
}

// finish lets the client go on.
func (c *clients) finish(op *operation, then func(*operation)) {
	if !op.over {
		op.over = true
		c.w.note("client goes on from", op.node, uint64(op.call), uint64(op.outcome), checksum([]byte(op.value)))
		then(op)
	}
}

// next goes on after an operation: with the next one, or with the same command again if its outcome
// is unknown, maybe on another server. A client that repeats a command also goes to the next server
// if one refuses.
func (c *clients) next(op *operation) {
	w := c.w
	unknown := op.outcome == pending || op.outcome == refused && op.tries > 0
	if op.kind == opGet || op.data == nil || !unknown || op.tries >= w.profile.repeats || w.faultFree {
		c.think(op.client)
		return
	}
	again := &operation{
		client: op.client, kind: op.kind, key: op.key, value: op.value, ttl: op.ttl,
		session: op.session, slot: op.slot, seq: op.seq, data: op.data, sum: op.sum, tries: op.tries + 1,
	}
	w.at(w.rand.exponential(w.profile.repeatDelay), func() {
		if w.faultFree {
			return
		}
		again.node = w.anyNode()
		if w.rand.IntN(2) == 0 {
			again.node = w.nodes[c.hints[op.client]]
		}
		w.marks.hit(markRepeated)
		c.ask(again, c.next)
	})
}

// answer notes that the server has answered, and reports whether the client still waits.
func (c *clients) answer(op *operation) bool {
	if op.answered {
		fail(oneAnswer, "%v answers an operation twice", op.node)
	}
	op.answered = true
	if !op.over {
		c.clock++
		op.ret = c.clock
	}
	return !op.over
}

func (c *clients) writeAnswered(op *operation, res replica.Result, err error, then func(*operation)) {
	switch {
	case err == nil:
		c.checkDone(op, res)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrBusy), errors.Is(err, raft.ErrStopped):
		c.refuse(op)
	case errors.Is(err, raft.ErrOutcomeUnknown):
		op.unknown = true
		c.w.marks.hit(markOutcomeUnknown)
	default:
		fail(trueAnswers, "a write ends in %v", err)
	}
	if !c.answer(op) {
		return // to the client, the outcome stays unknown
	}
	switch {
	case err == nil:
		op.reply = &res
		c.learn(op)
		sentAt := c.commands[op.sum].op.sentAt
		if op.keyed != nil {
			op.keyed.answered(op)
			sentAt = op.keyed.sentAt // a replay does not restart the TTL
		}
		if op.ttl > 0 && op.result.Outcome == kvstore.Done {
			c.promise(op.result.Index, sentAt, op.ttl)
		}
		c.writes++
		c.lastKnown = max(c.lastKnown, res.Index)
		c.hints[op.client] = op.node.place
		op.node.mayCrash(crashAfterAck)
	case !op.unknown:
		op.outcome = refused
		c.hints[op.client] = c.guessLeader(op.node)
	}
	c.finish(op, then)
}

// guessLeader returns where a server that refuses a write sends its client.
func (c *clients) guessLeader(n *node) int {
	if leader := n.replica.Raft().Status().Leader; leader != "" {
		return c.w.find(leader).place
	}
	return c.w.anyNode().place
}

// checkDone: "done" must be about this command, at this index and term.
func (c *clients) checkDone(op *operation, res replica.Result) {
	committed := c.w.check.committed
	if res.Index == 0 || res.Index > raft.Index(len(committed)) {
		fail(trueAnswers, "%v says that a write is done at %d, which is not committed", op.node, res.Index)
	}
	if is := committed[res.Index-1]; is.sum != op.sum || is.term != res.Term || is.kind != raft.EntryCommand {
		fail(trueAnswers, "%v says that a write is done at %d@%d; another entry, of term %d, was committed there", op.node, res.Index, res.Term, is.term)
	}
	if e := c.effectAt(res.Index); e == nil || e.at < op.call {
		fail(trueAnswers, "%v says that a write is done at %d, which was committed before the request", op.node, res.Index)
	}
	if c.doneAt[res.Index] != nil {
		fail(trueAnswers, "%v says of two writes that they are done at %d", op.node, res.Index)
	}
	c.doneAt[res.Index] = op
	result, err := kvstore.DecodeResult(res.Index, res.Value)
	if applied, known := c.results[res.Index]; err != nil || !known || result != applied {
		fail(trueAnswers, "%v answers a write at %d with %q; the result was %v", op.node, res.Index, res.Value, applied)
	}
	op.result = result
}

// readAnswered reads from the server's store at the moment of the answer.
func (c *clients) readAnswered(op *operation, err error, then func(*operation)) {
	index := raft.Index(0)
	switch {
	case err == nil:
		n := op.node
		if n.replica.LastApplied() < op.before {
			fail(noStaleRead, "%v serves a read at %d; %d was acknowledged or read before it began", n, n.replica.LastApplied(), op.before)
		}
		if n.view.State != raft.Leader {
			c.w.marks.hit(markFollowerRead)
		}
		var value string
		if value, index, _ = n.store.Get(op.key); index > 0 {
			op.value = value
		}
		c.keyIndex[op.key] = index
	case errors.Is(err, raft.ErrNoLeader), errors.Is(err, raft.ErrBusy), errors.Is(err, raft.ErrStopped):
		op.outcome = refused
	default:
		fail(trueAnswers, "a read ends in %v", err)
	}
	if !c.answer(op) {
		return
	}
	if err == nil {
		op.outcome = done
		c.lastKnown = max(c.lastKnown, index)
		c.reads++
	}
	c.finish(op, then)
}

// disconnect forgets the operations of a process that ends.
func (c *clients) disconnect(n *node) { c.open[n.place] = nil }

// waits reports whether a client waits for an answer of a server.
func (c *clients) waits(n *node) bool {
	return slices.ContainsFunc(c.open[n.place], func(op *operation) bool { return !op.answered })
}

// checkAllAnswered checks a server that stops.
func (c *clients) checkAllAnswered(n *node) {
	if c.waits(n) {
		fail(allAnsweredAtStop, "%v stops and does not answer a client", n)
	}
}
