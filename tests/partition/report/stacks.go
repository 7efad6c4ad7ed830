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
	first := slices.IndexFunc(goroutines, dbdbFrame.MatchString)
	if first < 0 {
		return goroutines[0] + "\n"
	}
	const maxFrames = 12
	frames := dbdbFrames(goroutines[first], maxFrames)
	for _, f := range frames {
		short += fmt.Sprintf("    %-24s %s\n", f.place, f.function)
	}
	return short + mutexWaiters(goroutines[first+1:])
}

// mutexWaiters lists the distinct places at which goroutines wait for a mutex. In a deadlock, they include the
// other half of the cycle.
func mutexWaiters(goroutines []string) (list string) {
	const framesPerWaiter = 2 // These are the function that waits, and its caller.
	for _, stack := range goroutines {
		header, _, _ := strings.Cut(stack, "\n")
		waitsForMutex := strings.Contains(header, "Mutex.")
		frames := dbdbFrames(stack, framesPerWaiter)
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

// dbdbFrame matches the two lines of a frame of dbdb, as in the example at the top of this file. It captures the
// function from the first line, and the place from the second.
var dbdbFrame = regexp.MustCompile(`(?m)^dbdb/(\S+)\(.*\n\t.*/(\S+\.go:\d+)`)

// dbdbFrames returns dbdb's innermost frames in one goroutine's stack, up to the limit.
func dbdbFrames(stack string, limit int) (frames []frame) {
	for _, match := range dbdbFrame.FindAllStringSubmatch(stack, limit) {
		frames = append(frames, frame{function: match[1], place: match[2]})
	}
	return frames
}
