// Package display turns findings and errors into text for a terminal. It decides nothing.
package display

import (
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

const maxColumns = 100

// Wrap breaks a text into lines. The first line begins with prefix, and the other lines align with its text.
func Wrap(prefix, text string) string {
	indent := strings.Repeat(" ", utf8.RuneCountInString(prefix))
	wrapped := ""
	line := prefix
	for k, word := range strings.Fields(text) {
		if k > 0 && utf8.RuneCountInString(line+word) > maxColumns {
			wrapped += endLine(line)
			line = indent
		}
		line += word + " "
	}
	return wrapped + endLine(line)
}

func endLine(line string) string { return strings.TrimRight(line, " ") + "\n" }

// Labelled wraps paragraphs in a column, with a label to the left of the first.
func Labelled(label string, paragraphs ...string) string {
	text := ""
	for _, paragraph := range paragraphs {
		text += Wrap(fmt.Sprintf("  %-9s", label), paragraph)
		label = ""
	}
	return text
}

// Error formats an error with ✗ before each line.
func Error(err error) string {
	text := ""
	for line := range strings.Lines(err.Error()) {
		text += Wrap("✗ ", line)
	}
	return text
}

// Status shows a status line on a terminal. The next call replaces the line.
func Status(text string) {
	const eraseLine = "\r\x1b[K"
	if term.IsTerminal(int(os.Stderr.Fd())) {
		fmt.Fprint(os.Stderr, eraseLine+text)
	}
}
