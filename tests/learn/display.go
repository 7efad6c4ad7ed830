package main

import (
	"fmt"
	"net/url"
	"os"
	"strings"
	"unicode/utf8"

	"dbdb/tests/learn/lab"

	"golang.org/x/term"
)

// describe writes a finding for a student who has reached a chapter.
func describe(f *lab.Finding, reached int) string {
	text := ""
	for k, step := range f.Steps {
		if hidden := len(f.Steps) - maxSteps; k > 0 && k <= hidden {
			if k == 1 {
				text += fmt.Sprintf("      … %d more steps\n", hidden)
			}
			continue
		}
		text += indent(fmt.Sprintf("  %2d. ", k+1), step.Text) + printed(step.Printed)
	}
	text += labelled("yours", f.Yours) + labelled("Raft's", f.Rafts) + labelled("because", []string{f.Because})
	var cluster string // counts steps as the playground does: the first line of a script creates the cluster
	switch {
	case f.Script == nil:
		return text
	case f.Property == "":
		cluster = fmt.Sprintf("your server first departs from Raft in step %d of a scenario.", max(f.At, 1))
	case f.Property == "panic":
		cluster = fmt.Sprintf("a %d-step scenario makes a server panic: %s.", max(len(f.Script)-1, 1), f.Detail)
	default:
		cluster = fmt.Sprintf("a %d-step scenario violates %q: %s.", max(len(f.Script)-1, 1), f.Property, f.Detail)
	}
	if f.Chapter > reached {
		cluster += fmt.Sprintf(" It looks ahead to chapter %d, %s.", f.Chapter, chapters[f.Chapter-1].title)
	}
	return text + labelled("cluster", []string{cluster})
}

const (
	maxSteps   = 25
	maxPrinted = 8 // lines for a step
)

func printed(output string) (text string) {
	if output == "" {
		return ""
	}
	for k, line := range strings.Split(strings.TrimRight(output, "\n"), "\n") {
		if k == maxPrinted {
			return text + "      │ …\n"
		}
		text += indent("      │ ", line)
	}
	return text
}

func labelled(label string, lines []string) (text string) {
	for _, line := range lines {
		text, label = text+indent(fmt.Sprintf("  %-9s", label), line), ""
	}
	return text
}

// address opens the script of a finding in the playground, just before the step that matters.
func address(f *lab.Finding) string {
	text := fmt.Sprintf("#free/%d", max(f.At-1, 0))
	for _, line := range f.Script {
		text += "/" + url.QueryEscape(line)
	}
	return text
}

// failure writes each line of an error as a failure.
func failure(err error) (text string) {
	for line := range strings.Lines(err.Error()) {
		text += indent("✗ ", line)
	}
	return text
}

// indent breaks a text into lines of at most 100 columns. The first begins with prefix, the others as
// far to the right.
func indent(prefix, text string) string {
	all, line := "", prefix
	for k, word := range strings.Fields(text) {
		if k > 0 && utf8.RuneCountInString(line+word) > 100 {
			all, line = all+strings.TrimRight(line, " ")+"\n", strings.Repeat(" ", utf8.RuneCountInString(prefix))
		}
		line += word + " "
	}
	return all + strings.TrimRight(line, " ") + "\n"
}

// progress says what takes time, in a line that the next output replaces.
func progress(text string) {
	if term.IsTerminal(int(os.Stderr.Fd())) {
		fmt.Fprint(os.Stderr, "\r\x1b[K"+text)
	}
}
