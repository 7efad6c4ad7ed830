package mutant

import (
	"fmt"
	"slices"
	"strings"
)

// The marks that precede the lines of a unified diff.
const (
	kept    = ' '
	removed = '-'
	added   = '+'
)

// contextLines is the number of unchanged lines that a diff shows on each side of a change.
const contextLines = 3

// diffLine is a line of a diff. oldNumber and newNumber are its line numbers in the two texts. A text that
// lacks the line contributes the number of its next line.
type diffLine struct {
	mark      rune
	text      string
	oldNumber int
	newNumber int
}

// Diff returns the mutant's changes as a unified diff, which patch -p1 can apply.
func (m Mutant) Diff() (string, error) {
	var diff strings.Builder
	for _, file := range m.Files() {
		shipped, mutated, err := m.Apply(file)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&diff, "--- a/%s\n+++ b/%s\n", file, file)
		for _, hunk := range hunks(compare(shipped, mutated)) {
			diff.WriteString(formatHunk(hunk))
		}
	}
	return diff.String(), nil
}

// compare returns all lines of two texts, and marks as few as possible as removed or added.
func compare(oldText, newText string) []diffLine {
	oldLines := slices.Collect(strings.Lines(oldText))
	newLines := slices.Collect(strings.Lines(newText))

	// common[i][j] is the length of the longest common subsequence of oldLines[i:] and newLines[j:].
	common := make([][]int, len(oldLines)+1)
	for i := range common {
		common[i] = make([]int, len(newLines)+1)
	}
	for i, oldLine := range slices.Backward(oldLines) {
		for j, newLine := range slices.Backward(newLines) {
			if oldLine == newLine {
				common[i][j] = common[i+1][j+1] + 1
			} else {
				common[i][j] = max(common[i+1][j], common[i][j+1])
			}
		}
	}

	var lines []diffLine
	i, j := 0, 0
	for i < len(oldLines) || j < len(newLines) {
		hasOld := i < len(oldLines)
		hasNew := j < len(newLines)
		switch {
		case hasOld && hasNew && oldLines[i] == newLines[j]:
			lines = append(lines, diffLine{kept, oldLines[i], i + 1, j + 1})
			i++
			j++
		case hasOld && common[i+1][j] == common[i][j]:
			lines = append(lines, diffLine{removed, oldLines[i], i + 1, j + 1})
			i++
		default:
			lines = append(lines, diffLine{added, newLines[j], i + 1, j + 1})
			j++
		}
	}
	return lines
}

// hunks returns the changed lines with their context. Changes whose contexts touch share a hunk.
func hunks(lines []diffLine) [][]diffLine {
	var all [][]diffLine
	inHunk := false
	for k, line := range lines {
		nearby := lines[max(k-contextLines, 0):min(k+contextLines+1, len(lines))]
		shown := slices.ContainsFunc(nearby, func(l diffLine) bool { return l.mark != kept })
		if shown && !inHunk {
			all = append(all, nil)
		}
		if shown {
			all[len(all)-1] = append(all[len(all)-1], line)
		}
		inHunk = shown
	}
	return all
}

func formatHunk(hunk []diffLine) string {
	var body strings.Builder
	oldCount, newCount := 0, 0
	for _, line := range hunk {
		body.WriteRune(line.mark)
		body.WriteString(line.text)
		if line.mark != added {
			oldCount++
		}
		if line.mark != removed {
			newCount++
		}
	}
	return fmt.Sprintf("@@ -%d,%d +%d,%d @@\n%s", hunk[0].oldNumber, oldCount, hunk[0].newNumber, newCount, &body)
}
