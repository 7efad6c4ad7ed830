package typedlogs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/sim/play"
)

// This file adds notes about text that the parser has ignored, or that the student may have meant otherwise. It runs
// after the logs have been read, and changes none of them.

var (
	// stateInLabel matches a label that holds more than a name, such as "S1 (term 2)" or "S1 (2)".
	stateInLabel = regexp.MustCompile(`(?i).*(term|vote|commit|index|applied|\Wt\d|.\(\d).*`)
	// spelledTerm matches "term 3", which may be a server's currentTerm. "T3" is clearly an entry.
	spelledTerm = regexp.MustCompile(`(?i)\bterm[\s:=]*\d+`)
	// twoDigits matches "12" as a whole log, which may be meant as 1 2.
	twoDigits = regexp.MustCompile(`^\s*\d\d$`)
	// pair matches "(1,1)", which may be one entry with its index.
	pair = regexp.MustCompile(`[(<{]\s*\d+[\s,]+\d+\s*[)>}]`)
	// longerList matches the start of three or more terms in brackets, as in "(1,1,2)".
	longerList = regexp.MustCompile(`[(<{]\s*\d+([\s,]+\d+){2}`)
	// upToFirstTerm matches a label and the first digit after it, such as "S2:   1" in "S2:   1 2".
	upToFirstTerm = regexp.MustCompile(`^\s*\S*\pL\S*\s+\d`)
)

// noteAmbiguities adds one note for each kind of ignored or ambiguous text, and quotes that text from all rows.
func (p *parser) noteAmbiguities() {
	var labels, namedTerms, commands, digits, pairs []string
	for _, r := range p.rows {
		_, log := splitLabel(r.text)
		labels = append(labels, stateInLabel.FindString(labelOf(r.text)))
		namedTerms = append(namedTerms, spelledTerm.FindString(r.compoundText))
		digits = append(digits, twoDigits.FindString(log))
		pairs = append(pairs, pair.FindString(log))
		if len(r.entries) > 0 {
			last := r.entries[len(r.entries)-1] // A remark at the end of a row is read as this entry's command.
			commands = append(commands, last.command)
		}
	}
	p.noteQuoting(p.remarks, "The answers ignore %s. They use only the logs, and which servers are down.")
	p.noteQuoting(labels, "A label only names a server, so the answers ignore the state in %s. "+
		"Each number after a label is read as an entry.")
	p.noteQuoting(namedTerms, "Each named term, such as %s, is read as an entry. "+
		"If it is the currentTerm of a server, remove it.")
	p.noteQuoting(commands, "Text beside a term, such as %s, is read as the command of that entry. "+
		"If it is a remark, remove it.")
	p.noteQuoting(digits, "Two digits, such as %s, are read as one term. "+
		"If they are two entries, put a space between them.")

	// A row such as "(1,1,2)" shows that brackets hold whole logs, and then "(1,1)" is not ambiguous.
	hasLongerList := func(r row) bool { return longerList.MatchString(r.text) }
	if !slices.ContainsFunc(p.rows, hasLongerList) {
		p.noteQuoting(pairs, "Each pair, such as %s, is read as a log of two terms. "+
			"If it is one entry with its index, type only the term.")
	}
}

// noteQuoting adds a note that quotes each distinct text, in place of the format's %s. It skips empty texts, and adds
// no note if all texts are empty.
func (p *parser) noteQuoting(texts []string, format string) {
	var quotes []string
	for _, text := range texts {
		quote := fmt.Sprintf("%.80q", strings.TrimFunc(text, isSeparator))
		if text != "" && !slices.Contains(quotes, quote) {
			quotes = append(quotes, quote)
		}
	}
	if len(quotes) > 0 {
		p.note(format, play.Listed(quotes))
	}
}

// noteColumns adds a note for each log that does not line up with the header, or with the other logs.
func (p *parser) noteColumns() {
	lastIndex := p.first + len(numbersIn(p.header.text)) - 1
	for _, s := range p.servers {
		if p.hasHeader() && len(s.Log) > lastIndex {
			p.note("Line %d is read up to index %d, but the indexes end at %d. If one of its numbers is no term, remove it.",
				s.line, len(s.Log), lastIndex)
		}
		if p.isIndented(s) {
			p.note("Line %d is read from index %d on. If its blank columns stand for entries, type their terms.",
				s.line, p.first)
		}
	}
}

// isIndented reports whether a log begins clearly further right than another log, and not because its label is longer.
// Tables print a log like that if a snapshot has replaced its first entries.
func (p *parser) isIndented(s Server) bool {
	const slack = 1 // Sloppy typing can shift a log by this many columns.
	for _, other := range p.servers {
		column := p.firstTermColumn(other)
		beginsEarlier := column > 0 && column+slack < p.firstTermColumn(s)
		if beginsEarlier && len(other.Label) >= len(s.Label) {
			return true
		}
	}
	return false
}

// firstTermColumn returns the column, counted from 1, of the first term in a server's line. It returns 0 unless the line
// begins with a one-word label, spaces and a term.
func (p *parser) firstTermColumn(s Server) int {
	line := strings.ReplaceAll(p.lines[s.line-1], "\t", "  ")
	return len(upToFirstTerm.FindString(line))
}
