package report

import (
	"fmt"
	"regexp"
	"strings"
)

// This file shortens the nodes' logs for the HTML page. During a fault, a node may log the same complaint hundreds of
// times, which would bury the lines that matter.

// These patterns match what may differ between repetitions of a log line.
const (
	leadingTime      = `^ *[\d.]+ ` // such as "  12.000 "
	numericAttribute = `=\d\S*`     // such as the "=7" of term=7
	port             = `:\d+`       // such as ":2221"
)

var logDetail = regexp.MustCompile(leadingTime + "|" + numericAttribute + "|" + port)

// foldRepeats keeps the first of several similar log lines, and appends the number of the others to it. The suite logs a
// line with "FAULT: " for each fault. Folding begins anew there, so the reader sees what each fault has caused.
func foldRepeats(lines []string) (folded []string) {
	firstIndex := map[string]int{} // For a line without its details, this is the index in folded of its first instance.
	repeats := map[int]int{}       // For an index in folded, this is the number of lines that were left out.
	for _, line := range lines {
		// A line without a level is no log record. It may belong to a stack trace, which must stay whole.
		isRecord := strings.Contains(line, "level=")
		marksFault := strings.Contains(line, "FAULT: ")
		if !isRecord || marksFault {
			clear(firstIndex)
		}
		pattern := logDetail.ReplaceAllString(line, "")
		if k, isRepeat := firstIndex[pattern]; isRepeat {
			repeats[k]++
			continue
		}
		firstIndex[pattern] = len(folded)
		folded = append(folded, line)
	}
	for k, count := range repeats {
		folded[k] += fmt.Sprintf("  (and %d more like it)", count)
	}
	return folded
}
