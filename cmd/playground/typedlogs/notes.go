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

// noteAmbiguities adds one note for each kind of ignored or ambiguous text.
func (p *parser) noteAmbiguities() {
	p.noteQuoting(p.remarks, "The answers ignore %s. They use only the logs, and which servers are down.")
	p.noteFromRows(findStateInLabel, "A label only names a server, so the answers ignore the state in %s. "+
		"Each number after a label is read as an entry.")
	p.noteFromRows(findSpelledTerm, "Each named term, such as %s, is read as an entry. "+
		"If it is the currentTerm of a server, remove it.")
	p.noteFromRows(findLastCommand, "Text beside a term, such as %s, is read as the command of that entry. "+
		"If it is a remark, remove it.")
	p.noteFromRows(findTwoDigits, "Two digits, such as %s, are read as one term. "+
		"If they are two entries, put a space between them.")

	// A row such as "(1,1,2)" shows that brackets hold whole logs, and then "(1,1)" is not ambiguous.
	hasLongerList := func(r row) bool { return threeInBrackets.MatchString(r.text) }
	if !slices.ContainsFunc(p.rows, hasLongerList) {
		p.noteFromRows(findPair, "Each pair, such as %s, is read as a log of two terms. "+
			"If it is one entry with its index, type only the term.")
	}
}

var (
	// stateInLabel matches a label that holds more than a name, such as "S1 (term 2)" or "S1 (2)".
	stateInLabel = regexp.MustCompile(`(?i).*(term|vote|commit|index|applied|\Wt\d|.\(\d).*`)
	// spelledTerm matches "term 3", which may be a server's currentTerm. "T3" is clearly an entry.
	spelledTerm = regexp.MustCompile(`(?i)\bterm[\s:=]*\d+`)
	// twoDigits matches "12" as a whole log, which may be meant as 1 2.
	twoDigits = regexp.MustCompile(`^\s*\d\d$`)
	// twoInBrackets matches "(1,1)", which may be one entry with its index.
	twoInBrackets = regexp.MustCompile(`[(<{]\s*\d+[\s,]+\d+\s*[)>}]`)
	// threeInBrackets matches the start of three or more terms in brackets, as in "(1,1,2)".
	threeInBrackets = regexp.MustCompile(`[(<{]\s*\d+([\s,]+\d+){2}`)
)

func findStateInLabel(r row) string { return stateInLabel.FindString(labelOf(r.text)) }

func findSpelledTerm(r row) string { return spelledTerm.FindString(r.compoundText) }

// findLastCommand returns the command of a row's last entry, which may be meant as a remark about the whole row.
func findLastCommand(r row) string {
	if len(r.entries) == 0 {
		return ""
	}
	return r.entries[len(r.entries)-1].command
}

func findTwoDigits(r row) string {
	_, terms := splitLabel(r.text)
	return twoDigits.FindString(terms)
}

func findPair(r row) string {
	_, terms := splitLabel(r.text)
	return twoInBrackets.FindString(terms)
}

// noteFromRows adds a note that quotes what find returns for each row. find returns "" for a row with nothing to quote.
func (p *parser) noteFromRows(find func(row) string, format string) {
	var texts []string
	for _, r := range p.rows {
		texts = append(texts, find(r))
	}
	p.noteQuoting(texts, format)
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

// noteColumns adds a note for each log that runs past the header's last index, or that is indented.
func (p *parser) noteColumns() {
	lastIndex := p.firstIndex + len(numbersIn(p.header.text)) - 1
	for _, s := range p.servers {
		if p.hasHeader() && len(s.Log) > lastIndex {
			p.note("Line %d is read up to index %d, but the indexes end at %d. "+
				"If one of its numbers is no term, remove it.", s.line, len(s.Log), lastIndex)
		}
		if p.isIndented(s) {
			p.note("Line %d is read from index %d on. If its blank columns stand for entries, type their terms.",
				s.line, p.firstIndex)
		}
	}
}

// isIndented reports whether a log begins clearly further right than another log, and not because its label is longer.
// Tables print a log like that if a snapshot has replaced its first entries.
func (p *parser) isIndented(s Server) bool {
	const slack = 1 // Sloppy typing can shift a log by this many columns.
	column := p.firstDigitColumn(s)
	for _, other := range p.servers {
		otherColumn := p.firstDigitColumn(other)
		beginsEarlier := otherColumn > 0 && otherColumn+slack < column
		if beginsEarlier && len(other.Label) >= len(s.Label) {
			return true
		}
	}
	return false
}

// wordAndDigit matches a line's first word, if it has a letter, up to the digit after it: "S2:   1" in "S2:   1 2".
var wordAndDigit = regexp.MustCompile(`^\s*\S*\pL\S*\s+\d`)

// firstDigitColumn returns the column, counted from 1, of the digit that follows the first word and the spaces in a
// server's line, or 0 if there is no such digit. After a one-word label, that digit begins the first term.
func (p *parser) firstDigitColumn(s Server) int {
	line := strings.ReplaceAll(p.lines[s.line-1], "\t", "  ")
	return len(wordAndDigit.FindString(line))
}
