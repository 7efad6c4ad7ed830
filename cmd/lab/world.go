package lab

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const ms = time.Millisecond

// program is the code under test.
type program struct {
	start  func(*Process) Server
	folder string
}

// newProgram takes the servers' code to be in the folder of its caller's caller.
func newProgram(start func(*Process) Server) program {
	_, caller, _, _ := runtime.Caller(2)
	return program{start: start, folder: path.Dir(caller)}
}

// world is the cluster of one step or one seed.
type world struct {
	program
	// These fields do not change once the servers run, so they need no mutex.
	Job
	story       func(*Cluster) // of a step, or nil in a random run
	began       time.Time
	pausedShare float64 // of the Locks, Unlocks and calls

	lastTick atomic.Int64 // tells the watchdog that simulated time passes

	// Each goroutine of the lab holds mu, except while it waits or is inside a server.
	mu           sync.Mutex
	weather      weather
	nodes        []*node
	isCut        map[link]bool
	noFaultUntil time.Duration // A staged fault needs this time to have its effect.
	isCalm       bool          // The faults have ended.
	calls        int
	commands     int
	events       []event
	guilty       entryID // the entry that the failure is about, if any
	stop         func()  // ends the run, which has then passed

	// The rules know the following, although no single server does.
	terms       map[int]*termRecord
	lastLeader  *node
	nextVictory chan struct{}           // is closed when any node next wins an election
	entries     map[entryID]linkedEntry // all that any node has saved
	committed   []Entry
	indexOf     map[Command]int // for each committed command
	proposedAt  map[Command]*node
	visible     int // the last entry that was applied or acknowledged
}

// weather differs from seed to seed, because each bug has conditions under which it shows.
type weather struct {
	delay, clientPause, joinDelay time.Duration
	lost, late, held, duplicated  float64 // the shares of messages
	shortened                     float64 // the share of conflicting requests that a shorter request overtakes
	harassed                      float64 // the share of new leaders and new members
	crashAfterVote                float64
	holdsVotes                    bool // see holdVote
	padding                       int  // Longer values cause more snapshots.
}

// node is a machine, which outlives its processes.
type node struct {
	Member
	process *Process
	// files is the directory that a process sees, and durableFiles is the directory as of its last sync.
	files, durableFiles map[string]*file
	saved               State // what would survive a power loss now
	savedAt             time.Duration
	termBegan           time.Duration // when the saved term last changed
	contact             *node         // the node that --join names, or nil
	isFrozen            bool          // No call to the node fails early.
	dropsJoinFlag       bool          // The node restarts without --join.
	confirmed           entryID       // the highest index that it has confirmed to a leader, with that leader's term
	firstState          State
	joinError           error
	// heardTerm is the term of the last message that it got, at heardAt.
	heardTerm int
	heardAt   time.Duration
	// The picture of a failure shows these periods.
	roles, cuts []period
	// While replyGate is set, the replies to this node wait until that channel is closed.
	replyGate chan struct{}
	// These channels are closed when the node next starts an election, when it next wins one, and just before it next
	// gets a request of a newer term.
	nextElection, nextVictory, nextRival chan struct{}
}

func newWorld(subject program, job Job, story func(*Cluster)) *world {
	return &world{
		program:    subject,
		Job:        job,
		story:      story,
		isCut:      map[link]bool{},
		terms:      map[int]*termRecord{},
		entries:    map[entryID]linkedEntry{},
		indexOf:    map[Command]int{},
		proposedAt: map[Command]*node{},
	}
}

func (w *world) run() {
	w.began = time.Now()
	w.nextVictory = make(chan struct{})
	stopped := make(chan struct{})
	w.stop = sync.OnceFunc(func() { close(stopped) })
	w.spawn(func() {
		if w.story != nil {
			w.weather = weather{delay: 2 * ms, joinDelay: ms}
			w.story(&Cluster{w: w})
		} else {
			w.runAtRandom()
		}
		w.stop()
	})
	<-stopped
}

func (w *world) runAtRandom() {
	w.drawWeather()
	w.drawNodes()
	w.bootAll()
	w.stageOpening()
	if w.Part >= logPart {
		w.spawn(w.runClients)
	}
	w.injectFaults()
	w.checkProgress()
}

// result describes a run that has passed.
func (w *world) result() Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := Result{Job: w.Job, Events: len(w.events), UsesMutex: w.nodes[0].process.Mutex.isUsed.Load()}
	w.events = nil // The servers' goroutines keep the world from being collected.
	return r
}

func (w *world) drawWeather() {
	random := w.random("weather")
	w.weather = weather{
		delay:          pick(random, 2*ms, 15*ms, 60*ms),
		clientPause:    pick(random, 150*ms, 400*ms, 1500*ms),
		joinDelay:      pick(random, ms, ms, 4000*ms),
		lost:           pick(random, 0, 0.02, 0.15),
		late:           pick(random, 0, 0.03, 0.15),
		held:           pick(random, 0, 0.05, 0.25),
		duplicated:     pick(random, 0, 0.1, 0.3),
		harassed:       pick(random, 0, 0.4, 0.8),
		crashAfterVote: pick(random, 0, 0, 0.3),
	}
	if w.Part >= logPart && w.weather.duplicated > 0 {
		w.weather.shortened = 0.5
	}
	if w.Part == electionsPart {
		w.weather.holdsVotes = chance(random, w.pausedShare)
	}
	if w.Part == snapshotsPart {
		w.weather.padding = pick(random, 0, 200, 1000)
	}
}

func (w *world) hasJoining() bool { return w.Part == snapshotsPart && !w.WithoutJoining }

// drawNodes makes all nodes members from the start, unless they are to join.
func (w *world) drawNodes() {
	random := w.random("nodes")
	size := pick(random, 2, 3, 3, 3, 4, 5, 5)
	if !w.hasJoining() {
		w.addMembers(size)
		return
	}
	w.addMembers(1)
	for len(w.nodes) < size {
		contact := pick(random, w.nodes...)
		w.addNode().contact = contact
	}
	w.nodes[size-1].dropsJoinFlag = chance(random, 0.5) // The last node is nobody's contact.
}

// addMembers creates the first nodes, whose logs list them all.
func (w *world) addMembers(count int) {
	first := Entry{Index: 1, Term: 1}
	for range count {
		first.Members = append(first.Members, w.addNode().Member)
	}
	for _, n := range w.nodes {
		n.firstState = State{CurrentTerm: 1, Log: Log{Entries: []Entry{first}}}
	}
	w.committed = []Entry{first}
	w.lastLeader = w.nodes[0]
}

func (w *world) addNode() *node {
	n := &node{
		Member:       memberNamed(fmt.Sprint("node", len(w.nodes)+1)),
		files:        map[string]*file{},
		nextElection: make(chan struct{}),
		nextVictory:  make(chan struct{}),
		nextRival:    make(chan struct{}),
	}
	w.nodes = append(w.nodes, n)
	return n
}

func memberNamed(id string) Member { return Member{ID: id, Addr: id + ":2221"} }

// bootAll starts the nodes that have never run.
func (w *world) bootAll() {
	for _, n := range w.nodes {
		if n.process == nil {
			w.boot(n)
		}
	}
}

// nodeOf returns nil if no node is that member.
func (w *world) nodeOf(member Member) *node {
	for _, n := range w.nodes {
		if n.Member == member {
			return n
		}
	}
	return nil
}

func (w *world) now() time.Duration    { return time.Since(w.began) }
func (w *world) sleep(d time.Duration) { w.unlocked(func() { time.Sleep(d) }) }

// waitFor reports whether a channel is closed within the limit.
func (w *world) waitFor(signal <-chan struct{}, limit time.Duration) bool {
	w.mu.Unlock()
	defer w.mu.Lock()
	select {
	case <-signal:
		return true
	case <-time.After(limit):
		return false
	}
}

// runFor reports whether f returns within the limit. Otherwise f runs on.
func (w *world) runFor(limit time.Duration, f func()) bool {
	done := make(chan struct{})
	w.spawn(func() {
		f()
		close(done)
	})
	return w.waitFor(done, limit)
}

// unlocked runs code that may block, or that may call the lab in turn.
func (w *world) unlocked(f func()) {
	w.mu.Unlock()
	defer w.mu.Lock()
	f()
}

func (w *world) spawn(f func()) { w.after(0, f) }

// after runs f in a new goroutine of the lab.
func (w *world) after(delay time.Duration, f func()) {
	go func() {
		time.Sleep(delay)
		w.mu.Lock()
		defer w.mu.Unlock()
		defer w.reportPanic(nil)
		f()
	}()
}

// random returns numbers that depend only on the seed, the time and the purpose. So the order in which Go runs
// the goroutines of one instant rarely matters.
func (w *world) random(purpose ...string) *rand.Rand { return w.randomAt(w.now(), purpose...) }

// randomAt does without package fmt, whose pool of buffers would hide races from the race detector.
func (w *world) randomAt(now time.Duration, purpose ...string) *rand.Rand {
	hash := fnv.New64a()
	for _, number := range []int64{int64(w.Seed), int64(w.Part), int64(now)} {
		hash.Write(binary.AppendVarint(nil, number))
	}
	hash.Write([]byte(strings.Join(purpose, " ")))
	return rand.New(rand.NewPCG(hash.Sum64(), hash.Sum64()))
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func chance(random *rand.Rand, probability float64) bool { return random.Float64() < probability }

// upTo returns a duration above 0, even if the limit is 0.
func upTo(random *rand.Rand, limit time.Duration) time.Duration {
	return 1 + time.Duration(random.Int64N(max(1, int64(limit))))
}
