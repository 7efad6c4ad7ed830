package partition

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
)

// This file interrupts goroutines where shipped code synchronizes, as a busy machine would. In virtual time, a
// goroutine otherwise runs until it blocks, so two locked calls in a row would always be atomic. So would a store and
// the send that announces it.

const (
	// An interrupt must last until another request or a commit arrives. But several interrupts in a row must stay
	// well below the election timeout, because the checkers count an interrupted node as healthy.
	longestInterrupt = 16 * time.Millisecond
	// restFactor limits the share of the time for which a site is interrupted. A fixed probability would either
	// choke the busy sites, or hardly ever reach the sites that run once per election. The Raft loop passes
	// many sites, and must not miss so many ticks that its timers are late.
	restFactor = 25
)

var shippedFolders = []string{"raft", "kvstore", "rpc", "httpapi", "cmd"}

// site is a line of shipped code that uses a mutex, an atomic variable or a channel.
type site struct {
	rand      *rand.Rand
	restUntil time.Time // until then, goroutines pass the site, and so overtake the interrupted goroutine
}

// interrupter needs no mutex itself, because the seeded runtime runs one goroutine at a time.
type interrupter struct {
	seed uint64
	only []string // if not empty, the lines to interrupt, in place of those that the seed picks
	root string   // the prefix of the project's source files
	// A nil site is never interrupted. cache only speeds up byLine: inlining gives a line several addresses, and a
	// debugger's build must make the same choices without inlining. A map by address would take a tenth of a run's time.
	byLine map[string]*site
	cache  [cacheSize]cachedSite
}

const cacheSize = 1 << 16

type cachedSite struct {
	pc   uintptr
	site *site
}

func newInterrupter(seed uint64, only []string) *interrupter {
	_, file, _, _ := runtime.Caller(0)
	root, found := strings.CutSuffix(file, "tests/partition/interrupts.go")
	if !found { // With a wrong root, no line would count as shipped code, and nothing would be interrupted.
		panic("newInterrupter cannot find the project's root, because its file has moved to " + file)
	}
	return &interrupter{seed: seed, only: only, root: root, byLine: map[string]*site{}}
}

// atSite runs at each use of a mutex, an atomic variable or a channel. pc is the address of that use.
func (i *interrupter) atSite(pc uintptr) {
	cached := &i.cache[pc%cacheSize]
	if cached.pc != pc {
		frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
		*cached = cachedSite{pc, i.siteAt(frame)}
	}
	if cached.site != nil {
		cached.site.interrupt()
	}
}

// siteAt returns nil unless this run interrupts the frame's line. It spares libraries and the harness, because logging
// takes their locks, and must not change the history.
func (i *interrupter) siteAt(frame runtime.Frame) *site {
	path, isOurs := strings.CutPrefix(frame.File, i.root)
	folder, _, _ := strings.Cut(path, "/")
	if !isOurs || !slices.Contains(shippedFolders, folder) {
		return nil
	}
	line := fmt.Sprint(path, ":", frame.Line)
	if i.byLine[line] != nil {
		return i.byLine[line]
	}
	// A race needs a fast goroutine as well as a slow one, so a seed interrupts only half of the sites.
	choices := cluster.PartStream(i.seed, line)
	isPicked := choices.IntN(2) == 0
	if len(i.only) > 0 {
		isPicked = slices.Contains(i.only, line)
	}
	if isPicked {
		i.byLine[line] = &site{rand: choices}
		function, _, _ := strings.Cut(strings.TrimPrefix(frame.Function, "dbdb/"), ".deferwrap")
		siteMessage.send(history.Site{Line: line, Function: function})
	}
	return i.byLine[line]
}

// interrupt may put the calling goroutine to sleep.
func (s *site) interrupt() {
	now := time.Now()
	if now.Before(s.restUntil) {
		return
	}
	if s.rand.IntN(2) == 0 { // Otherwise the first goroutine of a burst would always be the slow one.
		return
	}
	limit := longestInterrupt >> s.rand.IntN(4)
	length := time.Duration(s.rand.Int64N(int64(limit)))
	s.restUntil = now.Add(restFactor * length)
	time.Sleep(length)
}
