package main

import (
	"slices"
	"strings"
)

// This file lists the edits that make Go's runtime and library deterministic. Each edit is a triple of the files, the
// old text and the new text. The functions whose names begin with "sim" are in runtime.go.txt and maps.go.txt, which
// the overlay adds to the runtime and which explain them. simSeed is 0 until a run begins, and simulating reports
// whether the current goroutine belongs to that run's bubble of testing/synctest.
//
// The new text is crowded into the line of the old text, because no edit may add a line. Stack traces and debuggers
// then still match the installed files.

// supportedRelease is the release of Go that the edits are for. Any other release is rejected, because all edits might
// still match in it, and yet miss a new source of randomness.
const supportedRelease = "go1.27"

// goEdits are all the edits of Go's own files.
var goEdits = slices.Concat(choiceEdits, mapEdits, schedulerEdits, interruptEdits, processEdits, hashEdits)

// choiceEdits let the seed decide which ready case a select takes, which of two simultaneous timers fires first, and
// what math/rand returns.
var choiceEdits = []edit{
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "simSelect(uint32(norder + 1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = simTimerOrder()"},
	{"math/rand/v2/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.simMathRand"},
	{"math/rand/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.simMathRand"},

	// A select starts its timers in the order of their channels' addresses, which differ between runs. These edits
	// number the timers as they are created, and sort their channels by that number.
	{"runtime/time.go", "type timer struct {", "type timer struct { simNumber uintptr;"},
	{"runtime/time.go", "c.timer = &t.timer", "c.timer = &t.timer; t.simNumber = simChannelTimers.Add(1)"},
	{"runtime/select.go", "sortkey() uintptr {", "sortkey() uintptr { if c.timer != nil { return c.timer.simNumber };"},
}

// mapEdits let the seed decide the order in which a loop visits a map or a sync.Map.
var mapEdits = []edit{
	// A map takes its random numbers from the runtime's rand. Each goroutine gets an ID that enters those numbers, so
	// the order still differs between nodes.
	{"runtime/rand.go", "func rand() uint64 {", "func rand() uint64 { if simulating() { return simRand() };"},
	{"runtime/runtime2.go", "bubble  *synctestBubble", "bubble  *synctestBubble; simID uint64"},
	{"runtime/proc.go", "newg.bubble = callergp.bubble", "newg.bubble = callergp.bubble; newg.simID = simMoment()"},

	// Go hashes a pointer by its address, which differs between runs. So each object gets a hash from the seed instead,
	// in a record that the second edit frees together with the object.
	{"internal/runtime/maps/*.go", "typ.Hasher(", "simHasher(typ)("},
	{"runtime/mheap.go", "case _KindSpecialBubble:", "case _KindSpecialBubble, simKindSpecialHash:"},

	// Package variables are initialized before a run has its seed, so their hashes must not be random either.
	{"runtime/rand.go", "func maps_rand() uint64 {", "func maps_rand() uint64 { if !simulating() { return 1 };"},
	{"hash/maphash/maphash*.go", "runtime_rand runtime.rand", "runtime_rand runtime.simHashSeed"},
}

// schedulerEdits keep real time from influencing which goroutine runs.
var schedulerEdits = []edit{
	// The scheduler never preempts a goroutine that has run for long.
	{"runtime/proc.go", "func retake(now int64) uint32 {",
		"func retake(now int64) uint32 { if simSeed != 0 { return 0 };"},
	// It does not favor its global queue at every 61st switch between goroutines.
	{"runtime/proc.go", "pp.schedtick%61 == 0 &&", "simSeed == 0 && pp.schedtick%61 == 0 &&"},
	// The seed decides whether a goroutine that has become runnable overtakes the others.
	{"runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {",
		"func runqput(pp *p, gp *g, next bool) { next = next && simRunsNext(gp);"},
	// The goroutines that do not overtake all wait in one queue.
	{"runtime/proc.go", "if t-h < uint32(len(pp.runq)) {",
		"if simSeed != 0 { simEnqueue(gp); return }; if t-h < uint32(len(pp.runq)) {"},
	// A mutex measures in virtual time whether a waiter has starved.
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {",
		"func internal_sync_nanotime() int64 { if simulating() { return getg().bubble.now };"},
}

// interruptEdits let the suite interrupt a goroutine where it synchronizes, that is, put it to sleep for a moment. That
// exposes races: see tests/partition/interrupts.go.
var interruptEdits = []edit{
	// The suite may interrupt a goroutine before each Lock and after each Unlock.
	{"sync/mutex.go", "import (", `import ( "internal/runtime/sys"; "runtime";`},
	{"sync/rwmutex.go", "import (", `import ( "internal/runtime/sys"; "runtime";`},
	{"sync/*mutex.go", "Mutex) Lock() {", "Mutex) Lock() {" + interruptBefore},
	{"sync/*mutex.go", "Mutex) RLock() {", "Mutex) RLock() {" + interruptBefore},
	{"sync/*mutex.go", "Mutex) Unlock() {", "Mutex) Unlock() {" + interruptAfter},
	{"sync/*mutex.go", "Mutex) RUnlock() {", "Mutex) RUnlock() {" + interruptAfter},

	// It may also do so before and after each operation on an atomic variable.
	{"sync/atomic/type.go", `import "unsafe"`, `import ("internal/runtime/sys"; "runtime"; "unsafe")`},
	{"sync/atomic/type.go", "{ return Load", "{" + interruptAround + " return Load"},
	{"sync/atomic/type.go", "{ return (*T)(", "{" + interruptAround + " return (*T)("},
	{"sync/atomic/type.go", "{ Store", "{" + interruptAround + " Store"},
	{"sync/atomic/type.go", "{ return Swap", "{" + interruptAround + " return Swap"},
	{"sync/atomic/type.go", "{ return Add", "{" + interruptAround + " return Add"},
	{"sync/atomic/type.go", "(swapped bool) {", "(swapped bool) {" + interruptAround},

	// It may also do so before and after each send, receive, close and select.
	interruptAt("runtime/chan.go", "func chansend1(c *hchan, elem unsafe.Pointer) {"),
	interruptAt("runtime/chan.go", "func chanrecv1(c *hchan, elem unsafe.Pointer) {"),
	interruptAt("runtime/chan.go", "func chanrecv2(c *hchan, elem unsafe.Pointer) (received bool) {"),
	interruptAt("runtime/chan.go", "func closechan(c *hchan) {"),
	interruptAt("runtime/chan.go", "func selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool) {"),
	interruptAt("runtime/chan.go", "func selectnbrecv(elem unsafe.Pointer, c *hchan) (selected, received bool) {"),
	interruptAt("runtime/select.go", "nsends, nrecvs int, block bool) (int, bool) {"),

	// An interrupted goroutine may hold another mutex, so virtual time must pass while others wait for that mutex.
	// Package synctest then cannot notice a deadlock among mutexes, so a timer limits each wait.
	{"runtime/runtime2.go", "return isIdleInSynctest[w]",
		"return isIdleInSynctest[w] || simSeed != 0 && w.isMutexWait()"},
	{"runtime/sema.go", "reason waitReason) {",
		"reason waitReason) { if t := simDeadlockTimer(reason); t != nil { defer t.stop() };"},
}

// processEdits concern the process in which a seed runs.
var processEdits = []edit{
	// Each seed is a short process, which would spend a fifth of its time on the page faults of a fresh heap.
	// Huge pages avoid most of them.
	{"runtime/mem_linux.go", "func sysMapOS(v unsafe.Pointer, n uintptr, vmaName string) {",
		"func sysMapOS(v unsafe.Pointer, n uintptr, vmaName string) { defer sysHugePageOS(v, n);"},

	// dbdb's Go client puts the host's name and the process ID into the default value of a lock, so both must
	// be constant.
	{"os/exec.go", "return syscall.Getpid()", "return 1"},
	{"os/sys.go", "return hostname()", `return "simulated", nil`},
}

// interruptEdits insert these statements at the beginning of a function. They pass the caller's address to the suite,
// which decides whether to interrupt the goroutine.
const (
	interruptBefore = " runtime.SimInterrupt(sys.GetCallerPC());"
	interruptAfter  = " defer" + interruptBefore
	interruptAround = interruptBefore + interruptAfter
)

// interruptAt allows interrupts before and after a function of package runtime, whose header ends with the given text.
func interruptAt(file, header string) edit {
	// Code inside package runtime cannot use the prefix "runtime.".
	unqualified := strings.ReplaceAll(interruptAround, "runtime.", "")
	return edit{files: file, old: header, new: header + unqualified}
}

// fixedHashKey ends the setup of hashing early, so that hashes depend neither on the process nor on the CPU. The
// key is an arbitrary constant in place of a random one.
const fixedHashKey = " hashkey = [4]uintptr{0x243f6a89, 0x13198a2f, 0x299f31d1, 0x6c4e6c89}; return;"

// hashPointerKey covers the fast paths of maps, which hash a pointer's address without calling the map's hash function.
const hashPointerKey = "if simHasPointerKey(typ) { hash = simHashPointer(abi.NoEscape(unsafe.Pointer(&key)), 0) }"

// hashEdits make a map's hashes the same in every run.
var hashEdits = []edit{
	{"internal/runtime/maps/runtime_alg.go", "func AlgInit() {", "func AlgInit() {" + fixedHashKey},
	{"internal/runtime/maps/runtime_fast??.go", "if memHashAESImplemented &&",
		hashPointerKey + " else if memHashAESImplemented &&"},
}
