package sim

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"dbdb/kvstore"
	nodesession "dbdb/kvstore/session"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// accepted is a write that a node carries out for its client. The shipped package session repeats
// it until its result is known; each attempt is an operation of its own.
type accepted struct {
	backoff  int64 // the timeout of its latest attempt since the faults ended
	name     string
	keyed    bool // it is one attempt of a keyedWrite
	attempts int
	evicted  bool // the state machines had forgotten its session at the last attempt
	answered bool // with err, or else with result
	err      error
	result   kvstore.Result
	effects  []raft.Index // where it changed the map
}

const (
	// acceptingNodes is how many nodes accept writes. Each has a session, which its clients share.
	acceptingNodes = 2
	acceptDeadline = 5 * second
	acceptPause    = 10 * millisecond
)

// accept carries out a write as the node that accepted it.
func (c *clients) accept(op *operation, then func(*operation)) {
	w, write := c.w, op.accepted
	k := op.client % acceptingNodes
	if op.keyed != nil { // its client fails over
		k = w.rand.IntN(acceptingNodes)
	}
	if c.accepting[k] == nil || w.rand.IntN(50) == 0 { // the node has restarted
		c.accepting[k] = nodesession.NewClient()
		c.accepting[k].Pause = func(ctx context.Context) bool { return ctx.(*task).pause() }
	}
	node, cmd := c.accepting[k], c.encodeAccepted(op)
	w.runTask(acceptDeadline, func(t *task) {
		result, err := node.Write(t, cmd, func(_ context.Context, cmd []byte) (replica.Result, error) { return c.sendAccepted(t, op, cmd) })
		if t.ended {
			return
		}
		write.answered, write.err = true, err
		if err == nil {
			write.result, _ = kvstore.DecodeResult(result.Index, result.Value)
		}
		if w.faultFree {
			w.marks.hit(markAnsweredInTheEnd)
			if err != nil && !(err == raft.ErrOutcomeUnknown && write.evicted) {
				fail(acceptedAnswered, "without faults, %s ends in %v", write.name, err)
			}
		}
		w.note("client is told", op.node, uint64(write.result.Outcome), uint64(write.result.Index))
		then(op)
	})
}

func (c *clients) encodeAccepted(op *operation) []byte {
	op.accepted.name = fmt.Sprintf("a%d", len(c.accepted))
	c.accepted = append(c.accepted, op.accepted)
	if op.keyed != nil { // all attempts must be the same write
		op.accepted.keyed = true
		return op.command()
	}
	if op.kind == opSet {
		op.value = op.accepted.name
	}
	if c.w.rand.IntN(4) == 0 {
		op.conditional, op.ifIndex = true, c.keyIndex[op.key]
	}
	return op.command()
}

// sendAccepted makes an attempt. Without faults it waits for a leader, as a node does.
func (c *clients) sendAccepted(t *task, op *operation, cmd []byte) (res replica.Result, err error) {
	for {
		res, err = c.attempt(t, op, cmd)
		if err != raft.ErrNotLeader || !c.w.faultFree || !t.pause() {
			return res, err
		}
	}
}

// attempt sends a numbered write, or the opening of a session, to the server that seems to lead.
func (c *clients) attempt(t *task, op *operation, cmd []byte) (replica.Result, error) {
	if t.Err() != nil {
		return replica.Result{}, t.Err()
	}
	again := *op
	if slices.Equal(cmd, kvstore.OpenSession()) {
		again = operation{client: op.client, kind: opOpen, accepted: op.accepted}
	} else {
		decoded, _ := kvstore.Decode(cmd)
		again.session, again.slot, again.seq = decoded.Session, decoded.Slot, decoded.Seq
		op.accepted.attempts++
	}
	again.node = c.w.nodes[c.hints[op.client]]
	switch leader := c.w.leads(); {
	case c.w.faultFree && leader == nil:
		return replica.Result{}, raft.ErrNotLeader
	case c.w.faultFree:
		again.node = leader
	case c.w.rand.IntN(5) == 0 || !again.node.up:
		again.node = c.w.anyNode()
	}
	c.register(&again, cmd)
	t.await(func(resume func()) { c.ask(&again, func(*operation) { resume() }) })
	switch {
	case again.reply != nil:
		op.accepted.evicted = again.result.Outcome == kvstore.UnknownSession
		return *again.reply, nil
	case again.call == 0, again.outcome == refused:
		return replica.Result{}, raft.ErrNotLeader
	}
	return replica.Result{}, raft.ErrOutcomeUnknown
}

// acceptedAnswered reports whether no accepted write waits for its answer.
func (c *clients) acceptedAnswered() bool {
	return !slices.ContainsFunc(c.accepted, func(write *accepted) bool { return !write.answered })
}

// checkAccepted: a write takes effect at most once, and its answer is true.
func (c *clients) checkAccepted() {
	for _, e := range c.effects {
		if write := e.op.accepted; e.changed && write != nil {
			write.effects = append(write.effects, e.index)
		}
	}
	for _, write := range c.accepted {
		if len(write.effects) > 1 {
			fail(onceInSession, "%s takes effect at %v", write.name, write.effects)
		}
		if write.attempts > 1 {
			c.w.marks.hit(markAcceptedAgain)
		}
		var ok bool
		switch {
		case !write.answered, write.err == raft.ErrOutcomeUnknown:
			ok = true
		case write.result.Replayed, write.result.Outcome == kvstore.StalePosition:
			ok = write.keyed && len(write.effects) == 0
		case write.err != nil, write.result.Outcome == kvstore.ConditionFailed:
			ok = len(write.effects) == 0
		default:
			ok = write.result.Outcome == kvstore.Done && slices.Equal(write.effects, []raft.Index{write.result.Index})
		}
		if !ok {
			fail(trueAnswers, "%s takes effect at %v, and its answer is %v %v", write.name, write.effects, write.result, write.err)
		}
	}
}

// task is code that waits, as the shipped code does in a goroutine. Here it runs only while the
// simulation waits for it, so that a seed is still one run.
type task struct {
	context.Context
	w        *world
	deadline int64
	ended    bool // the run is over
	yield    func(begin func(resume func())) bool
}

func (w *world) runTask(timeout int64, do func(*task)) {
	t := &task{Context: context.Background(), w: w, deadline: w.now + timeout}
	next, stop := iter.Pull(func(yield func(func(func())) bool) {
		t.yield = yield
		do(t)
	})
	w.tasks = append(w.tasks, stop)
	var step func()
	step = func() {
		if begin, waits := next(); waits {
			begin(func() { w.at(0, step) })
		}
	}
	step()
}

// await begins something, and returns when that calls resume.
func (t *task) await(begin func(resume func())) { t.ended = t.ended || !t.yield(begin) }

// Err implements context.Context. When the faults have ended, there is no deadline: then each write
// must get its result.
func (t *task) Err() error {
	if t.ended || !t.w.faultFree && t.w.now >= t.deadline {
		return context.DeadlineExceeded
	}
	return nil
}

func (t *task) pause() bool {
	if t.Err() == nil {
		t.await(func(resume func()) { t.w.at(acceptPause, resume) })
	}
	return t.Err() == nil
}
