package report

import (
	"fmt"
	"regexp"
	"strings"
)

// logDetail matches what may differ between repetitions of a log line: the time, ports and numeric attributes.
var logDetail = regexp.MustCompile(`^ *[\d.]+ |=\d\S*|:\d+`)

// foldRepeats replaces the repetitions of a log line with their count. After each fault, it starts afresh.
func foldRepeats(lines []string) (folded []string) {
	positions := map[string]int{}
	repeats := map[int]int{}
	for _, line := range lines {
		isStack := !strings.Contains(line, "level=")
		if isStack || strings.Contains(line, "FAULT: ") {
			clear(positions)
		}
		key := logDetail.ReplaceAllString(line, "")
		if position, seen := positions[key]; seen {
			repeats[position]++
			continue
		}
		positions[key] = len(folded)
		folded = append(folded, line)
	}
	for position, count := range repeats {
		folded[position] += fmt.Sprintf("  (and %d more like it)", count)
	}
	return folded
}
