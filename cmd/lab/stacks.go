package lab

// This file finds the servers' own lines in the stacks of goroutines.

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// callStack is cheap to take, and is resolved only if it is shown.
type callStack []uintptr

const allFrames = 16

// callers returns the stack above its caller.
func callers(depth int) callStack {
	const ownFrames = 3 // runtime.Callers, this function and its caller
	stack := make(callStack, depth)
	return stack[:runtime.Callers(ownFrames, stack)]
}

// frame is a line of the servers' code.
type frame struct {
	function, file string
	line           int
}

func (f frame) String() string { return fmt.Sprintf("%s:%d in %s", f.file, f.line, f.function) }

// declaredName leaves out the compiler's names for function literals, which depend on inlining.
func (f frame) declaredName() string {
	name, _, _ := strings.Cut(f.function, ".func")
	return name[strings.LastIndex(name, ".")+1:]
}

// frames begins with the innermost frame.
type frames []frame

func (fs frames) String() string {
	text := ""
	for _, f := range fs {
		text += fmt.Sprintf("      %v\n", f)
	}
	return text
}

func (fs frames) innermost() frame {
	if len(fs) == 0 {
		return frame{function: "an unknown function", file: "?"}
	}
	return fs[0]
}

func (fs frames) hasOtherLineOf(other frame) bool {
	return slices.ContainsFunc(fs, func(f frame) bool { return f.function == other.function && f.line != other.line })
}

// ownFrames returns the frames of a stack that are in the servers' code.
func (p program) ownFrames(stack callStack) frames { return p.keepOwn(stack.resolve()) }

func (stack callStack) resolve() (all []runtime.Frame) {
	resolved := runtime.CallersFrames(stack)
	for hasMore := len(stack) > 0; hasMore; {
		var next runtime.Frame
		next, hasMore = resolved.Next()
		all = append(all, next)
	}
	return all
}

// placeInLab returns the innermost frame of the lab, unless a frame of the servers' code comes first.
func (p program) placeInLab(stack []runtime.Frame) (place runtime.Frame, isInLab bool) {
	_, thisFile, _, _ := runtime.Caller(0)
	for _, f := range stack {
		switch path.Dir(f.File) {
		case p.folder:
			return f, false
		case path.Dir(thisFile):
			return f, true
		}
	}
	return place, false
}

func (p program) keepOwn(all []runtime.Frame) (own frames) {
	for _, f := range withoutCaller(all) {
		if path.Dir(f.File) == p.folder && !strings.HasSuffix(f.File, "_test.go") {
			_, function, _ := strings.Cut(path.Base(f.Function), ".")
			own = append(own, frame{function, path.Base(f.File), f.Line})
		}
	}
	return own
}

// withoutCaller cuts off the calling server's frames, because a request is handled on its caller's goroutine.
func withoutCaller(all []runtime.Frame) []runtime.Frame {
	for i, f := range all {
		if strings.HasSuffix(f.Function, "(*world).deliver") {
			return all[:i]
		}
	}
	return all
}

// parseStack reads a stack as Go prints it: a line with the function and its arguments, and an indented line with
// the file and the line number.
func parseStack(text string) (all []runtime.Frame) {
	function := ""
	for line := range strings.Lines(text) {
		place, isPlace := strings.CutPrefix(line, "\t")
		file, rest, hasColon := strings.CutLast(place, ":")
		switch {
		case strings.HasPrefix(line, "created by "):
			return all
		case isPlace && hasColon:
			digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			number, _ := strconv.Atoi(digits) // A line without a number shows 0.
			all = append(all, runtime.Frame{Function: function, File: file, Line: number})
		default:
			function = line[:max(0, strings.LastIndex(line, "("))]
		}
	}
	return all
}

// goroutine is one stack of a dump.
type goroutine struct {
	state string
	// isAsleep says that the goroutine lets the simulated clock run.
	isAsleep bool
	stack    string
}

var goroutineHeader = regexp.MustCompile(`^goroutine .*?\[([^,\]]+)(?:.*synctest bubble (\d+))?`)

// dumpBuffer is reused, because a hang causes many dumps. It is large enough for some 5,000 goroutines.
var dumpBuffer [8 << 20]byte

// goroutines returns those of this seed, which synctest has put into a "bubble". Earlier seeds have left goroutines
// behind, in bubbles with lower numbers.
func goroutines() []goroutine {
	size := runtime.Stack(dumpBuffer[:], true)
	bubbles := map[int][]goroutine{}
	for stack := range strings.SplitSeq(string(dumpBuffer[:size]), "\n\n") {
		firstLine, _, _ := strings.Cut(stack, "\n")
		header := goroutineHeader.FindStringSubmatch(firstLine)
		if header == nil {
			continue
		}
		bubble, _ := strconv.Atoi(header[2]) // Outside a bubble, this gives 0.
		state, isDurable := strings.CutSuffix(header[1], " (durable)")
		bubbles[bubble] = append(bubbles[bubble], goroutine{state, isDurable, stack})
	}
	// A goroutine leaves its bubble while it helps the garbage collector. Those that really are outside are this
	// goroutine, and those that wait for it.
	isOutside := func(g goroutine) bool {
		return slices.Contains([]string{"running", "chan receive", "select", "sleep"}, g.state)
	}
	collecting := slices.DeleteFunc(bubbles[0], isOutside)
	bubbles[0] = nil
	newest := slices.Max(slices.Collect(maps.Keys(bubbles)))
	return append(bubbles[newest], collecting...)
}

// describeGoroutines shows where the goroutines of this seed are in the servers' code. Equal stacks appear once.
func (p program) describeGoroutines() string {
	counts := map[string]int{}
	for _, g := range goroutines() {
		all := withoutCaller(parseStack(g.stack))
		own := p.keepOwn(all)
		if len(own) == 0 {
			continue
		}
		for _, f := range all {
			if strings.HasSuffix(f.Function, "(*Process).Call") {
				g.state = "r.call"
			} else if strings.HasSuffix(f.Function, "(*Mutex).Lock") {
				g.state = "r.mu.Lock"
			}
		}
		counts[fmt.Sprintf("[%s]\n%v", g.state, own)]++
	}
	text := "\nThe goroutines of all nodes, with what they wait for:\n"
	for _, stack := range slices.Sorted(maps.Keys(counts)) {
		text += fmt.Sprintf("  %d × %s", counts[stack], stack)
	}
	return text
}
