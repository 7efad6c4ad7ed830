// Package display turns findings and errors into text for a terminal. It decides nothing.
//
// This package is dbdb's own, and promises nothing to other programs.
package display

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

const maxColumns = 100

// TerminalColumns returns the width of the terminal, or 0 if the output goes elsewhere. Tests replace it.
var TerminalColumns = func() int {
	columns, _, _ := term.GetSize(int(os.Stdout.Fd()))
	return max(columns, 0)
}

// Fit wraps the lines that are too long for the terminal, which would otherwise break them within a word.
func Fit(text string) string {
	columns := TerminalColumns()
	fitted := ""
	for line := range strings.Lines(text) {
		if columns > 0 && utf8.RuneCountInString(strings.TrimSuffix(line, "\n")) > columns {
			words := strings.TrimLeft(line, " ")
			indent := strings.TrimSuffix(line, words)
			line = Wrap(indent, words)
		}
		fitted += line
	}
	return fitted
}

// Reflow wraps each paragraph of a text anew.
func Reflow(text string) string {
	var paragraphs []string
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		paragraphs = append(paragraphs, Wrap("", paragraph))
	}
	return strings.Join(paragraphs, "\n")
}

// Wrap breaks a text into lines. The first line begins with prefix, and the other lines align with its text.
func Wrap(prefix, text string) string {
	indent := strings.Repeat(" ", utf8.RuneCountInString(prefix))
	columns := min(cmp.Or(TerminalColumns(), maxColumns), maxColumns)
	wrapped := ""
	line := prefix
	for k, word := range strings.Fields(text) {
		if k > 0 && utf8.RuneCountInString(line+word) > columns {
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
