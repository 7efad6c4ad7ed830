package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file shortens Go's dump of all goroutines, after a panic or a deadlock, to the few lines that a reader needs.
// A dump has one paragraph for each goroutine, with a header and then two lines for each frame:
//
//	goroutine 7 [sync.Mutex.Lock]:
//	dbdb/raft.(*Raft).matched(0x1, {0x2})
//		/src/raft/rules.go:125 +0x1d

// ShortStack returns dbdb's frames of the first goroutine that has any, followed by the places where later goroutines
// wait for a mutex. If the text has no frame of dbdb, ShortStack returns its first paragraph.
func ShortStack(stacks string) (short string) {
	if stacks == "" {
		return ""
	}
	goroutines := strings.Split(stacks, "\n\n")
	first := slices.IndexFunc(goroutines, ownFrame.MatchString)
	if first < 0 {
		return goroutines[0] + "\n"
	}
	const maxFrames = 12
	for _, f := range ownFrames(goroutines[first], maxFrames) {
		short += fmt.Sprintf("    %-24s %s\n", f.place, f.function)
	}
	return short + mutexWaiters(goroutines[first+1:])
}

// mutexWaiters lists the distinct places at which goroutines wait for a mutex. In a deadlock, they include the
// other half of the cycle.
func mutexWaiters(goroutines []string) (list string) {
	const waiterAndCaller = 2
	for _, stack := range goroutines {
		header, _, _ := strings.Cut(stack, "\n")
		waitsForMutex := strings.Contains(header, "Mutex.")
		frames := ownFrames(stack, waiterAndCaller)
		if !waitsForMutex || len(frames) == 0 {
			continue
		}
		var places []string
		for _, f := range frames {
			places = append(places, f.place)
		}
		line := "Also waiting for a mutex: " + strings.Join(places, ", called at ") + "\n"
		if !strings.Contains(list, line) {
			list += line
		}
	}
	return list
}

// frame is one call in a stack.
type frame struct {
	function string // such as raft.(*Raft).matched
	place    string // such as rules.go:125
}

// ownFrame matches a frame of dbdb, and captures its function and its place.
var ownFrame = regexp.MustCompile(`(?m)^dbdb/(\S+)\(.*\n\t.*/(\S+\.go:\d+)`)

// ownFrames returns dbdb's innermost frames in one goroutine's stack, up to the limit.
func ownFrames(stack string, limit int) (frames []frame) {
	for _, match := range ownFrame.FindAllStringSubmatch(stack, limit) {
		frames = append(frames, frame{function: match[1], place: match[2]})
	}
	return frames
}
