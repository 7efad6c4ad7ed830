package lab

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	tickInterval = 20 * ms
	briefTime    = time.Second     // for a function that has no reason to wait for other servers
	longestWait  = 6 * time.Second // for Propose and AddServer
)

// Server has the ways into a Raft.
type Server struct {
	Receiver   any // has the methods for net/rpc
	Tick       func()
	HasJoined  func() bool
	CallLeader func(method string, args, reply any) error
}

// Process is one run of a server. A dead process may run on, but it reaches neither the network nor the disk.
type Process struct {
	*node
	Random *rand.Rand
	Mutex  *Mutex
	// FirstState is the state of a node that has never run.
	FirstState State
	// HasFiles says that the server must save its state in files, and not with Persist.
	HasFiles bool

	w               *world
	server          Server
	isDead          bool
	stepsUntilCrash int  // If this is above 0, each step of the disk counts it down.
	hasSaved        bool // since its start
	isJoining       bool
	lastApplied     int
	timer           electionTimer
	newerTerm       int // the term of a reply that must end the server's term
	newerTermAt     time.Duration
	// These fields explain some failures.
	toldCommit   int // the highest LeaderCommit of its leaders
	lastInvented *call
	lastShort    *call // Its LeaderCommit and the server's log both reach beyond its last entry.
}

// isUp reports whether the process has finished its start, and is still alive.
func (p *Process) isUp() bool { return p != nil && !p.isDead && p.server.Receiver != nil }

// boot starts a process, as the program's main function does.
func (w *world) boot(n *node) {
	p := &Process{node: n, w: w, Random: w.random("server", n.ID), HasFiles: w.Part >= crashesPart}
	p.Mutex = newMutex(p)
	p.FirstState = n.firstState
	if !p.HasFiles {
		n.saved = p.FirstState
	}
	lacksJoinFlag := n.process != nil && n.dropsJoinFlag
	p.isJoining = n.contact != nil && !lacksJoinFlag
	if lacksJoinFlag {
		w.milestone("%v restarts, without --join", n)
	} else if n.process != nil {
		w.milestone("%v restarts", n)
	}
	n.process = p
	p.timer.mayReset(w.now())
	var server Server
	p.enterWithin(briefTime, "newRaft", func() { server = w.start(p) })
	p.checkFirstSave()
	w.settleVote(n, n.saved.CurrentTerm)
	w.recordRole(n, "follower")
	p.server = server
	random := w.random("boot", n.ID)
	w.after(upTo(random, tickInterval), p.runClock)
	w.after(upTo(random, w.weather.joinDelay), p.join)
}

func (p *Process) runClock() {
	w := p.w
	for !p.isDead {
		w.lastTick.Store(int64(w.now()))
		w.checkTimerFires(p)
		p.enterWithin(briefTime, "tick", p.server.Tick)
		w.sleep(tickInterval)
	}
}

// join asks as the program does: always through the same node, and one request at a time.
func (p *Process) join() {
	for p.isJoining && !p.isDead {
		var hasJoined bool
		p.enterWithin(briefTime, "hasJoined", func() { hasJoined = p.server.HasJoined() })
		if hasJoined && !p.isDead {
			p.onJoined()
			return
		}
		contact := p.contact.process
		if contact.isUp() && !p.w.isCut[link{p.node, p.contact}] {
			p.joinError = contact.callLeader(addServer, p.Member, new(struct{}))
		}
		p.w.sleep(100 * ms)
	}
}

func (p *Process) onJoined() {
	p.isJoining = false
	if !slices.Contains(p.w.committedMembers(), p.Member) {
		p.w.fail(p.node, "A change of members is complete once it is committed (thesis §4.1)",
			"hasJoined returns true on %v, but no committed entry lists it. The next leader could still drop it.", p)
	}
}

// callLeader passes a request to the server that this server takes for the leader.
func (p *Process) callLeader(method string, args, reply any) error {
	var err error
	call := func() { err = p.server.CallLeader(method, args, reply) }
	if !p.w.runFor(2*callTimeout, func() { p.enter(call) }) {
		return errNoReply
	}
	return err
}

// enter runs the server's code.
func (p *Process) enter(f func()) {
	defer p.w.reportPanic(p.node)
	p.w.unlocked(f)
}

// enterWithin fails the seed unless the server's function returns in time.
func (p *Process) enterWithin(limit time.Duration, name string, f func()) {
	alarm := time.AfterFunc(p.w.untilPausesEnd()+limit, func() {
		p.observe(func() {
			p.w.fail(p.node, "A server must not block"+ofThisLab, "%s has not returned on %v for %v.\n%s", name, p, limit, p.w.describeGoroutines())
		})
	})
	defer alarm.Stop()
	p.enter(f)
}

// observe enters the lab from the server's code, unless the process is dead.
func (p *Process) observe(f func()) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if !p.isDead {
		f()
	}
}
