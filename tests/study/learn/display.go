package main

import (
	"fmt"
	"net/url"
	"os"
	"strings"
	"unicode/utf8"

	"dbdb/tests/study/learn/lab"

	"golang.org/x/term"
)

// describe formats a finding. reached is the last chapter that the student has begun.
func describe(f *lab.Finding, reached int) string {
	text, first := "", 1
	if len(f.Steps) > 0 && strings.HasPrefix(f.Steps[0].Text, "cluster ") {
		first = 0 // as in the playground, creating the cluster does not count as a step
	}
	for k, step := range f.Steps {
		if hidden := len(f.Steps) - maxSteps; k > 0 && k <= hidden {
			if k == 1 {
				text += fmt.Sprintf("      … %d more steps\n", hidden)
			}
			continue
		}
		text += indent(fmt.Sprintf("  %2d. ", first+k), step.Text) + printed(step.Printed)
	}
	text += labelled("yours", f.Yours) + labelled("Raft's", f.Rafts) + labelled("because", []string{f.Because})
	switch {
	case f.Seed != 0:
		run := fmt.Sprintf("seed %d of the simulator", f.Seed)
		return labelled("cluster", []string{violation(f, run)}) + text + labelled("replay", []string{lab.ReplayCommand(f.Seed)})
	case f.Script != nil:
		return text + labelled("cluster", scenario(f, reached)) + labelled("events", f.Events)
	}
	return text
}

// scenario describes the script of a finding.
func scenario(f *lab.Finding, reached int) (lines []string) {
	departure := fmt.Sprintf("Your server first departs from Raft in step %d of the playground's scenario.", f.At)
	switch {
	case f.Property == "":
		lines = []string{departure}
	case f.Departs:
		lines = []string{violation(f, "a simulation"), departure}
	default:
		lines = []string{violation(f, fmt.Sprintf("the playground's %d-step scenario", max(len(f.Script)-1, 1)))}
	}
	if f.Chapter > reached {
		lines = append(lines, fmt.Sprintf("This looks ahead to chapter %d, %s.", f.Chapter, chapters[f.Chapter-1].title))
	}
	return lines
}

// violation says what goes wrong in a run.
func violation(f *lab.Finding, run string) string {
	switch {
	case f.Property == "panic":
		return fmt.Sprintf("In %s, a server panics: %s.", run, f.Detail)
	case f.Harm == "":
		return fmt.Sprintf("In %s, your code violates %q: %s.", run, f.Property, f.Detail)
	}
	return fmt.Sprintf("In %s, %s. That violates %q: %s.", run, f.Harm, f.Property, f.Detail)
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

// address returns the playground's URL fragment for a finding's script, paused just before the wrong step.
func address(f *lab.Finding) string {
	text := fmt.Sprintf("#own/free/%d", max(f.At-1, 0))
	for _, line := range f.Script {
		text += "/" + url.QueryEscape(line)
	}
	return text
}

// failure formats an error with ✗ before each line.
func failure(err error) (text string) {
	for line := range strings.Lines(err.Error()) {
		text += indent("✗ ", line)
	}
	return text
}

// indent wraps text at 100 columns. The first line begins with prefix, and the other lines align with its text.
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

// progress shows a status line on a terminal. The next call replaces the line.
func progress(text string) {
	if term.IsTerminal(int(os.Stderr.Fd())) {
		fmt.Fprint(os.Stderr, "\r\x1b[K"+text)
	}
}
