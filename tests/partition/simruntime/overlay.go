package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The files that the overlay adds.
var (
	//go:embed runtime.go.txt
	runtimeFile string
	//go:embed maps.go.txt
	mapsFile string
	//go:embed partition.go.txt
	partitionFile string
)

// edit replaces text in the standard library, or in dbdb. No edit adds a line, so stack traces and debuggers still match the
// installed files. runtime.go.txt explains the functions that the edits call.
type edit struct{ files, old, new string }

var commonEdits = []edit{
	// Random choices come from the seed.
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "simSelect(uint32(norder + 1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = simTimerOrder()"},
	{"math/rand/v2/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.simMathRand"},
	{"math/rand/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.simMathRand"},

	// A select starts its timers in the order of their channels' addresses. Their order of creation replaces that.
	{"runtime/time.go", "type timer struct {", "type timer struct { simNumber uintptr;"},
	{"runtime/time.go", "c.timer = &t.timer", "c.timer = &t.timer; t.simNumber = simChannelTimers.Add(1)"},
	{"runtime/select.go", "sortkey() uintptr {", "sortkey() uintptr { if c.timer != nil { return c.timer.simNumber };"},

	// The order of a map or a sync.Map comes from the seed too, and differs between nodes.
	{"runtime/rand.go", "func rand() uint64 {", "func rand() uint64 { if simulating() { return simRand() };"},
	{"runtime/runtime2.go", "bubble  *synctestBubble", "bubble  *synctestBubble; simID uint64"},
	{"runtime/proc.go", "newg.bubble = callergp.bubble", "newg.bubble = callergp.bubble; newg.simID = simMoment()"},
	{"internal/runtime/maps/*.go", "typ.Hasher(", "simHasher(typ)("},
	{"runtime/mheap.go", "case _KindSpecialBubble:", "case _KindSpecialBubble, simKindSpecialHash:"},

	// Package variables are initialized before a run has its seed, so their hashes must not be random either.
	{"runtime/rand.go", "func maps_rand() uint64 {", "func maps_rand() uint64 { if !simulating() { return 1 };"},
	{"hash/maphash/maphash*.go", "runtime_rand runtime.rand", "runtime_rand runtime.simHashSeed"},

	// Real time does not influence the scheduler: it neither preempts a goroutine, nor favors the global queue
	// after a number of switches, nor hands a mutex to a waiter that has starved.
	{"runtime/proc.go", "func retake(now int64) uint32 {", "func retake(now int64) uint32 { if simSeed != 0 { return 0 };"},
	{"runtime/proc.go", "pp.schedtick%61 == 0 &&", "simSeed == 0 && pp.schedtick%61 == 0 &&"},
	{"runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {", "func runqput(pp *p, gp *g, next bool) { next = next && simRunsNext(gp);"},
	{"runtime/proc.go", "if t-h < uint32(len(pp.runq)) {", "if simSeed != 0 { simEnqueue(gp); return }; if t-h < uint32(len(pp.runq)) {"},
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {", "func internal_sync_nanotime() int64 { if simulating() { return getg().bubble.now };"},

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

	// The same goes for each send, receive, close and select.
	interruptAt("runtime/chan.go", "func chansend1(c *hchan, elem unsafe.Pointer) {"),
	interruptAt("runtime/chan.go", "func chanrecv1(c *hchan, elem unsafe.Pointer) {"),
	interruptAt("runtime/chan.go", "func chanrecv2(c *hchan, elem unsafe.Pointer) (received bool) {"),
	interruptAt("runtime/chan.go", "func closechan(c *hchan) {"),
	interruptAt("runtime/chan.go", "func selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool) {"),
	interruptAt("runtime/chan.go", "func selectnbrecv(elem unsafe.Pointer, c *hchan) (selected, received bool) {"),
	interruptAt("runtime/select.go", "nsends, nrecvs int, block bool) (int, bool) {"),

	// An interrupted goroutine may hold another mutex, so virtual time must pass while others wait for that mutex.
	// A deadlock then no longer stops the clock, so a timer detects it.
	{"runtime/runtime2.go", "return isIdleInSynctest[w]", "return isIdleInSynctest[w] || simSeed != 0 && w.isMutexWait()"},
	{"runtime/sema.go", "reason waitReason) {", "reason waitReason) { if t := simDeadlockTimer(reason); t != nil { defer t.stop() };"},

	// Each seed is a short process, which would spend a fifth of its time on the page faults of a fresh heap.
	{"runtime/mem_linux.go", "func sysMapOS(v unsafe.Pointer, n uintptr, vmaName string) {",
		"func sysMapOS(v unsafe.Pointer, n uintptr, vmaName string) { defer sysHugePageOS(v, n);"},

	// The default value of a lock has the host's name and the process ID.
	{"os/exec.go", "return syscall.Getpid()", "return 1"},
	{"os/sys.go", "return hostname()", `return "simulated", nil`},
}

// These statements begin a function, and offer its caller to the suite for an interrupt.
const (
	interruptBefore = " runtime.SimInterrupt(sys.GetCallerPC());"
	interruptAfter  = " defer" + interruptBefore
	interruptAround = interruptBefore + interruptAfter
)

// interruptAt allows interrupts before and after a function of package runtime, whose header ends with the given text.
func interruptAt(file, header string) edit {
	return edit{file, header, header + strings.ReplaceAll(interruptAround, "runtime.", "")}
}

// fixedHashKey ends the setup of hashing early, so that hashes depend neither on the process nor on the CPU.
const fixedHashKey = " hashkey = [4]uintptr{0x243f6a89, 0x13198a2f, 0x299f31d1, 0x6c4e6c89}; return;"

// hashPointerKey is for the map functions that do not call the map's hash function.
const hashPointerKey = "if simHasPointerKey(typ) { hash = simHashPointer(abi.NoEscape(unsafe.Pointer(&key)), 0) }"

// releaseEdits has the further edits for each supported release of Go. In another release, all edits might still
// match, and yet miss a new source of randomness.
var releaseEdits = map[string][]edit{
	"go1.26": {
		{"runtime/alg.go", "func alginit() {", "func alginit() {" + fixedHashKey},
	},
	"go1.27": {
		{"internal/runtime/maps/runtime_alg.go", "func AlgInit() {", "func AlgInit() {" + fixedHashKey},
		{"internal/runtime/maps/runtime_fast??.go", "if memHashAESImplemented &&", hashPointerKey + " else if memHashAESImplemented &&"},
	},
}

// overlayFile is the format of the file that go's -overlay flag names.
type overlayFile struct{ Replace map[string]string }

// readOverlay returns an empty overlay if path is empty.
func readOverlay(path string) (overlayFile, error) {
	overlay := overlayFile{Replace: map[string]string{}}
	if path == "" {
		return overlay, nil
	}
	encoded, err := os.ReadFile(path)
	if err != nil {
		return overlay, err
	}
	err = json.Unmarshal(encoded, &overlay)
	return overlay, err
}

// writeOverlay writes the edited and added files into dir, and returns the file for go's -overlay flag. The
// result includes the overlay at the path base, if there is one.
func writeOverlay(release, src, dir, base string, withSizes bool) (overlay string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	merged, err := readOverlay(base)
	if err != nil {
		return "", err
	}
	texts := map[string]string{
		filepath.Join(src, "runtime/sim.go"):                 runtimeFile,
		filepath.Join(src, "internal/runtime/maps/sim.go"):   mapsFile,
		filepath.Join(root, "tests/partition/simruntime.go"): partitionFile,
	}
	for file, replacement := range merged.Replace { // The edits below apply on top of the base.
		text, err := os.ReadFile(replacement)
		if err != nil {
			return "", err
		}
		texts[file] = string(text)
	}
	for _, e := range slices.Concat(commonEdits, releaseEdits[release]) {
		if err := e.apply(src, texts); err != nil {
			return "", fmt.Errorf("this version of Go: %w", err)
		}
	}
	if withSizes {
		if err := addSizes(root, texts); err != nil {
			return "", err
		}
	}
	replace := merged.Replace
	for file, text := range texts {
		// With the suffix .go, the copies would be a package of this module.
		replace[file] = filepath.Join(dir, filepath.Base(filepath.Dir(file))+"-"+filepath.Base(file)+".txt")
		if err := os.WriteFile(replace[file], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	encoded, err := json.Marshal(merged)
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, encoded, 0o644)
}

// apply edits the matching files in texts. It reads a file from src if texts does not have it yet.
func (e edit) apply(src string, texts map[string]string) error {
	folder, pattern := filepath.Split(e.files)
	entries, err := os.ReadDir(filepath.Join(src, folder))
	if err != nil {
		return err
	}
	found := false
	for _, entry := range entries {
		if matches, _ := filepath.Match(pattern, entry.Name()); !matches {
			continue
		}
		file := filepath.Join(src, folder, entry.Name())
		text, edited := texts[file]
		if !edited {
			original, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			text = string(original)
		}
		if strings.Contains(text, e.old) {
			texts[file] = strings.ReplaceAll(text, e.old, e.new)
			found = true
		}
	}
	if !found {
		return fmt.Errorf("there is no %q in %s", e.old, e.files)
	}
	return nil
}
