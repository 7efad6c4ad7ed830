package partition

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"dbdb/tests/study/timeline"
	"dbdb/tests/testkit"
)

// A child process prints each step of its nodes at once, because a panic leaves no result. Recording the steps is
// slow, so a campaign records only a replay of its failure.

const stepPrefix = "step "

// stepPrinter returns a function that sends a step to the parent, timed from the call of stepPrinter.
func stepPrinter() func(timeline.Event) {
	begin := time.Now()
	return func(step timeline.Event) {
		step.At = time.Since(begin)
		encoded, err := json.Marshal(step)
		testkit.Must(err)
		fmt.Printf("%s%s\n", stepPrefix, encoded)
	}
}

// cutSteps separates the steps in a child's output from the other lines.
func cutSteps(output string) (steps []timeline.Event, rest string) {
	var other strings.Builder
	for line := range strings.Lines(output) {
		var step timeline.Event
		encoded, isStep := strings.CutPrefix(line, stepPrefix)
		if isStep && json.Unmarshal([]byte(encoded), &step) == nil {
			steps = append(steps, step)
		} else {
			other.WriteString(line)
		}
	}
	return steps, other.String()
}
