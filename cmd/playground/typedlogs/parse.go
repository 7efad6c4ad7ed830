package typedlogs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"dbdb/raft"
)

// This file lists the passes that turn the typed text into servers, and checks the result. Students copy logs from
// slides, exams and program output, so the passes accept many notations. Where a text is ambiguous, they pick one
// reading and add a note for the student. doc.go defines row, header, label and compound entry.

// These limits keep the answers quick, and the page readable.
const (
	maxTextBytes   = 4000
	minServers     = 2
	maxServers     = 7
	maxEntries     = 20 // in one log, from the first typed index on
	maxTerm        = 999
	maxLabelLength = 12  // in characters
	maxFirstIndex  = 101 // the highest index at which the typed entries may begin
)

// notGiven stands for a number that the text does not state.
const notGiven = -1

// headingLabel matches a label that names no server, such as "Logs" or "commitIndex".
var headingLabel = regexp.MustCompile(`(?i)^(logs|servers|(current ?)?terms?|commit ?(index)?)$`)

// parser holds the text, and what the passes have found in it so far.
type parser struct {
	lines      []string
	rows       []row
	header     row // the row of indexes, if any
	firstIndex int // the index of the first typed entries, or notGiven
	servers    []Server
	remarks    []string // the parts of the rows that are ignored
	notes      []string // for the student, about ambiguous or ignored text
}

// parse reads the servers in a text. It returns the parser even with an error, because the notes may explain that error.
func parse(text string) (*parser, error) {
	if len(text) > maxTextBytes {
		return &parser{}, tooLongError(text)
	}
	p := &parser{lines: splitLines(text), firstIndex: notGiven}
	var err error
	if slices.ContainsFunc(p.lines, labLine.MatchString) {
		err = p.readLabLines()
	} else {
		err = p.readTable()
	}
	if err != nil {
		return p, err
	}
	return p, p.checkServers()
}

func tooLongError(text string) error {
	if labLine.MatchString(text) {
		return errors.New(`this text is too long: paste only the lines below "What the nodes have saved"`)
	}
	return fmt.Errorf("this text is too long: type at most %d logs of %d entries", maxServers, maxEntries)
}

// readTable reads logs that a student has typed, or has copied from a table.
func (p *parser) readTable() error {
	p.findRows()
	p.guessHeader()
	if err := p.readLabeledHeaders(); err != nil {
		return err
	}
	p.labelNumberedServers()
	if err := p.readServers(); err != nil {
		return err
	}
	if err := p.addOmittedEntries(); err != nil {
		return err
	}
	p.noteColumns()
	p.noteAmbiguities()
	return nil
}

// readServers turns each row into a server. It looks for compound entries only if the rows cannot be read as bare
// terms, so "n1=(1,2)" stays a log of two entries.
func (p *parser) readServers() error {
	err := p.readPlainRows()
	looksCompound := func(r row) bool { return compoundSign.MatchString(r.text) }
	if err != nil && slices.ContainsFunc(p.rows, looksCompound) {
		return p.readCompoundEntries()
	}
	return err
}

// addOmittedEntries checks the first index, which defaults to 1, and gives every log the entries before that index.
// They get the lowest typed term, so that they add no new term, and change no answer about the typed entries.
func (p *parser) addOmittedEntries() error {
	switch {
	case p.firstIndex == 0:
		return errors.New("the indexes begin at 0. That is either the first entry, or a dummy entry before it. " +
			"Number the entries from 1, and leave out any dummy")
	case p.firstIndex > maxFirstIndex:
		return fmt.Errorf("the first index is at most %d. Subtract the same number from all indexes", maxFirstIndex)
	case p.firstIndex == notGiven || p.firstIndex == 1:
		p.firstIndex = 1
		return nil
	}
	lowest := p.lowestTerm()
	omitted := slices.Repeat(Log{lowest}, p.firstIndex-1)
	for k, s := range p.servers {
		p.servers[k].Log = slices.Concat(omitted, s.Log)
	}
	p.note("The logs begin at index %d. "+
		"The answers assume that all servers have the same entries before it, of term %d.", p.firstIndex, lowest)
	return nil
}

// lowestTerm returns the lowest term in any log, or 1 if all logs are empty.
func (p *parser) lowestTerm() raft.Term {
	var terms Log
	for _, s := range p.servers {
		terms = append(terms, s.Log...)
	}
	if len(terms) == 0 {
		return 1
	}
	return slices.Min(terms)
}

// checkServers returns the first mistake in the text. It counts the servers last, so that a lone log is checked too.
func (p *parser) checkServers() error {
	for k, s := range p.servers {
		if err := p.checkServer(s, p.servers[:k]); err != nil {
			return atLine(s.line, err)
		}
	}
	switch len(p.servers) {
	case 0:
		return errors.New("type the logs of at least two servers, one server per line")
	case 1:
		return errors.New("this log breaks no rule by itself. Add the logs of the other servers, one server per line")
	}
	return nil
}

// checkServer checks a server against the limits, and against the servers in earlier lines.
func (p *parser) checkServer(s Server, earlier []Server) error {
	typedEntries := len(s.Log) - (p.firstIndex - 1)
	switch {
	case headingLabel.MatchString(s.Label):
		return fmt.Errorf("%q is not a server. Remove the line, or begin it with # and a space", s.Label)
	case len(earlier) == maxServers:
		return fmt.Errorf("there is room for at most %d servers", maxServers)
	case typedEntries > maxEntries:
		return fmt.Errorf("there is room for at most %d entries in a log", maxEntries)
	case len([]rune(s.Label)) > maxLabelLength:
		return fmt.Errorf("a label has at most %d characters", maxLabelLength)
	}
	for _, other := range earlier {
		onlyOneHasLabel := (s.Label == "") != (other.Label == "")
		if onlyOneHasLabel {
			return fmt.Errorf(`of this line and line %d, only one has a label. `+
				`Label every server, and begin a row of indexes with "index:"`, other.line)
		}
		if s.Label != "" && s.Label == other.Label {
			return fmt.Errorf("line %d already has the label %s", other.line, s.Label)
		}
	}
	return checkRules(s, earlier, p.firstIndex)
}

// note tells the student how the parser has read an ambiguous part of the text.
func (p *parser) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }
