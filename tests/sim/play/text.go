package play

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// This file has the helpers that format text for diagrams, explanations and commands.

// Listed joins one or more words, as in "n1, n2 and n3".
func Listed(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// paragraph breaks a text into unindented lines that fit the width of a diagram. It leaves room for the "# "
// that turns a line into a comment of a script.
func paragraph(text string) string {
	lines := wrap(text, diagramWidth-len("# "))
	for k := range lines {
		lines[k] = strings.TrimSpace(lines[k])
	}
	return strings.Join(lines, "\n")
}

// wrap breaks a text into lines of the given width, and indents all lines but the first. A space at the end of a
// line does not count toward the width. A word that is too long for a line is cut off with an ellipsis.
func wrap(text string, width int) []string {
	const indent, ellipsis = "    ", "… "
	longestWord := width - len(indent)
	var lines []string
	line := ""
	for _, word := range strings.SplitAfter(text, " ") {
		if utf8.RuneCountInString(word) > longestWord {
			kept := longestWord - utf8.RuneCountInString(ellipsis)
			word = string([]rune(word)[:kept]) + ellipsis
		}
		fits := utf8.RuneCountInString(line+strings.TrimRight(word, " ")) <= width
		if line != "" && !fits {
			lines = append(lines, line)
			line = indent
		}
		line += word
	}
	return append(lines, line)
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

func choose(condition bool, ifTrue, ifFalse string) string {
	if condition {
		return ifTrue
	}
	return ifFalse
}

// noServer takes the place of a server's number where there is no server. Servers are numbered from 1.
const noServer = 0

// serverName returns the name by which a script refers to a server, such as n2.
func serverName(number int) string { return fmt.Sprintf("n%d", number) }
