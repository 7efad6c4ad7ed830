package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ownFrame matches a frame of dbdb in a stack, and captures its function and its line.
var ownFrame = regexp.MustCompile(`(?m)^dbdb/(\S+)\(.*\n\t.*/(\S+\.go:\d+)`)

// ShortStack returns dbdb's frames of the first goroutine that has any, or else the first paragraph of the text.
func ShortStack(stacks string) (short string) {
	if stacks == "" {
		return ""
	}
	goroutines := strings.Split(stacks, "\n\n")
	k := slices.IndexFunc(goroutines, ownFrame.MatchString)
	if k < 0 {
		return goroutines[0] + "\n"
	}
	const maxFrames = 12
	for _, frame := range ownFrame.FindAllStringSubmatch(goroutines[k], maxFrames) {
		short += fmt.Sprintf("    %-24s %s\n", frame[2], frame[1])
	}
	return short + mutexWaiters(goroutines[k+1:])
}

// mutexWaiters lists the distinct places at which goroutines wait for a mutex. In a deadlock, they include the
// other half of the cycle.
func mutexWaiters(goroutines []string) (list string) {
	for _, stack := range goroutines {
		header, _, _ := strings.Cut(stack, "\n")
		frames := ownFrame.FindAllStringSubmatch(stack, 2)
		if !strings.Contains(header, "Mutex.") || len(frames) == 0 {
			continue
		}
		var places []string
		for _, frame := range frames {
			places = append(places, frame[2])
		}
		line := "Also waiting for a mutex: " + strings.Join(places, ", called at ") + "\n"
		if !strings.Contains(list, line) {
			list += line
		}
	}
	return list
}
