package lab

// This file delivers calls as net/rpc does: by the method's name, and through gob.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/rpc"
	"reflect"
	"slices"
	"time"
)

const (
	callTimeout = 3 * time.Second
	// maxCalls ends a seed whose calls multiply. A usual seed has about a thousand.
	maxCalls = 200_000
	callRule = "A call must work on net/rpc"
)

var (
	methods    = []string{requestVote, appendEntries, installSnapshot, propose, addServer}
	errNoReply = errors.New("the call has timed out")
)

type link struct{ from, to *node }

// call is a request in flight.
type call struct {
	request // Only its method is set, unless isRaft.
	from    *Process
	to      *node
	args    reflect.Value // a pointer to the receiver's copy
	sentAt  time.Duration
	random  *rand.Rand
	// isInvented says that the lab has made up this request.
	isInvented bool
	// These fields explain a lack of progress.
	reply     reply
	err       error // from the receiver's method
	couldVote bool  // The receiver has refused a vote that it could have granted.
	// handledAt is when the receiver's method has returned, or 0 until then.
	handledAt time.Duration
}

// isRaft reports whether the call is one of the paper's three RPCs.
func (c *call) isRaft() bool { return c.method != propose && c.method != addServer }

func (c *call) String() string {
	if c.isRaft() {
		return c.request.String()
	}
	if c.method == propose {
		return fmt.Sprintf("Propose{%v}", Convert[Command](c.args.Interface()))
	}
	return fmt.Sprintf("AddServer{%v}", Convert[Member](c.args.Interface()))
}

// Call runs a method of another server. The calls of a dead process fail, so that its goroutines do not pile up.
func (p *Process) Call(to Member, method string, args, result any) error {
	p.Mutex.beforeWait("waits in r.call", "before r.call")
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	for !p.isUp() && !p.isDead { // A goroutine of the server may call before newRaft has returned.
		w.sleep(1)
	}
	if p.isDead {
		w.sleep(500 * ms)
		return errNoReply
	}
	if result != nil && reflect.TypeOf(result).Kind() != reflect.Pointer {
		w.fail(p.node, callRule, "%v passes r.call a %T for the reply, which r.call cannot fill in. Pass &reply.", p, result)
	}
	return w.exchange(p.newCall(to, method, args), args, result)
}

func (p *Process) method(name string) reflect.Value {
	return reflect.ValueOf(p.server.Receiver).MethodByName(name)
}

func (p *Process) newCall(to Member, method string, args any) *call {
	w := p.w
	c := &call{from: p, to: w.nodeOf(to), sentAt: w.now()}
	w.calls++
	switch {
	case !slices.Contains(methods, method) || !p.method(method).IsValid():
		w.fail(p.node, callRule, "%v calls the method %q. The name must be one of %q, and Raft must have that method.", p, method, methods)
	case p.method(method).Type().NumIn() != 2 || p.method(method).Type().In(1).Kind() != reflect.Pointer:
		w.fail(p.node, callRule, "%v calls %s, whose second parameter must be a pointer to its reply. Keep the given signature.", p, method)
	case !reflect.Indirect(reflect.ValueOf(args)).IsValid():
		w.fail(p.node, callRule, "%v calls %s with nil for its arguments.", p, method)
	case to == w.namesake():
		w.fail(p.node, namesakeRule, "%v calls a second server with the name %v, which AddServer must reject first.", p, to)
	case c.to == nil:
		w.fail(p.node, callRule, "%v calls %#v, which is no server. Pass a whole Member from the log, or from AddServer.", p, to)
	case w.calls > maxCalls:
		w.fail(p.node, "Calls must not multiply"+ofThisLab, "the servers have made %d calls. Does each reply cause further calls?", maxCalls)
	}
	c.args = reflect.New(p.method(method).Type().In(0))
	w.transmit(p.node, args, c.args.Interface())
	c.method = method
	if c.isRaft() {
		w.transmit(p.node, args, &c.request)
	}
	c.random = c.randomFor("delivery")
	return c
}

// randomFor tells the calls of one instant apart by their numbers, so that rewording an event changes no seed.
func (c *call) randomFor(purpose string) *rand.Rand {
	numbers := fmt.Sprint(c.Term, c.PrevLogIndex, len(c.Entries), c.LeaderCommit)
	return c.from.w.random(purpose, c.from.ID, c.to.ID, c.method, numbers)
}

func (w *world) transmit(n *node, from, to any) {
	err := transmit(from, to)
	if err != nil {
		w.fail(n, callRule, "in a call of %v, gob cannot copy a %T into a %T: %v", n, from, to, err)
	}
}

// exchange takes a request to its receiver, and the reply back. args and result belong to the caller.
func (w *world) exchange(c *call, args, result any) error {
	if c.isRaft() {
		w.onSend(c)
		w.duplicate(c)
		defer w.checkUnchanged(c, args)
	}
	if !w.travel(link{c.from.node, c.to}, c.random) {
		return w.timeOut(c)
	}
	w.releaseVotes(c)
	w.overtake(c)
	answer, err := w.deliver(c)
	if err == errNoReply || !w.travel(link{c.to, c.from.node}, c.random) {
		return w.timeOut(c)
	}
	w.holdVote(c)
	w.holdReply(c)
	if c.from.isDead {
		return errNoReply
	}
	if err != nil {
		return err
	}
	w.transmit(c.from.node, answer.Interface(), result)
	if c.isRaft() {
		w.noteMessage(link{c.to, c.from.node}, "%v gets %+v from %v, for its %v", c.from, answer, c.to, c)
		w.onReplyArrives(c, c.reply)
	}
	return nil
}

// timeOut lets some calls fail soon, as after a refused connection.
func (w *world) timeOut(c *call) error {
	duration := upTo(c.random, pick(c.random, 100*ms, callTimeout, callTimeout))
	if c.to.isFrozen {
		duration = callTimeout
	}
	w.sleep(c.sentAt + duration - w.now())
	if c.isRaft() && !c.from.isDead && w.isLive() { // In a report, these events would crowd out the others.
		fmt.Println(event{at: w.now(), format: "%v gets no reply from %v, for its %v", args: []any{c.from, c.to, c}})
	}
	return errNoReply
}

// travel takes a message across a link, and reports whether it arrives.
func (w *world) travel(l link, random *rand.Rand) bool {
	if l.from == l.to {
		w.sleep(upTo(random, ms))
		return true
	}
	delay := upTo(random, w.weather.delay)
	if chance(random, w.weather.late) {
		delay = upTo(random, callTimeout/2)
	}
	isLost := w.isCut[l] || chance(random, w.weather.lost)
	w.sleep(delay)
	return !isLost
}

// deliver runs the receiver's method, and returns its reply.
func (w *world) deliver(c *call) (reflect.Value, error) {
	p := c.to.process
	if !p.isUp() {
		return reflect.Value{}, errNoReply
	}
	if c.isInvented {
		w.note(c.to, "the lab invents the next request, which a correct %v could have sent at %.4fs", c.from, c.sentAt.Seconds())
		p.lastInvented = c
	}
	w.noteMessage(link{c.from.node, c.to}, "%v gets %v from %v", c.to, c, c.from)
	before := c.to.saved
	method := p.method(c.method)
	answer := reflect.New(method.Type().In(1).Elem())
	var returned []reflect.Value
	invoke := func() { returned = method.Call([]reflect.Value{c.args.Elem(), answer}) }
	w.onRequest(c)
	if c.isRaft() {
		p.enterWithin(briefTime, c.method, invoke)
	} else if !w.runFor(callTimeout, func() { p.enterWithin(longestWait, c.method, invoke) }) {
		w.note(c.to, "%v has not replied to %v within %v", c.to, c, callTimeout)
		return reflect.Value{}, errNoReply
	}
	c.handledAt = w.now()
	if p.isDead {
		return reflect.Value{}, errNoReply
	}
	if err, hasFailed := returned[0].Interface().(error); hasFailed {
		c.err = err
		w.onAnswer(c)
		w.note(c.to, "%v returns the error %q for %v", c.to, err, c)
		return reflect.Value{}, rpc.ServerError(err.Error())
	}
	if c.isRaft() {
		w.note(c.to, "%v replies %+v", c.to, answer.Elem())
		c.reply = Convert[reply](answer.Interface())
		w.onAnswer(c)
		w.onReply(c, c.reply, before)
		if c.reply.VoteGranted && chance(c.random, w.weather.crashAfterVote) {
			w.crash(c.to)
		}
	}
	return answer.Elem(), nil
}

// holdReply keeps some replies back until the worst moment, when the caller is a candidate or a leader again.
func (w *world) holdReply(c *call) {
	if c.isRaft() && c.from.replyGate != nil {
		w.waitFor(c.from.replyGate, callTimeout)
		w.sleep(upTo(c.random, w.weather.delay))
		return
	}
	if !c.isRaft() || !chance(c.random, w.weather.held) {
		return
	}
	worstMoment := c.from.nextVictory
	if c.method == requestVote {
		worstMoment = c.from.nextElection
	}
	w.waitFor(worstMoment, 2*callTimeout)
	w.sleep(upTo(c.random, w.weather.delay))
}
