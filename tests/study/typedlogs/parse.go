package typedlogs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// This file lists the steps that turn the typed text into servers, and checks the result.

// These limits keep the answers quick, and the picture readable.
const (
	maxBytes   = 4000
	minServers = 2
	maxServers = 7
	maxEntries = 20
	maxTerm    = 999
	maxLabel   = 12
	maxFirst   = 101
)

const notGiven = -1 // an index or a position that the text leaves open

// headingLabel matches a label that names no server, such as "Logs" or "commitIndex".
var headingLabel = regexp.MustCompile(`(?i)^(logs|servers|(current ?)?terms?|commit ?(index)?)$`)

// Server is one line of the typed text.
type Server struct {
	Label   string `json:"label"`
	Log     Log    `json:"log"`
	IsDown  bool   `json:"down"`
	Toggled string `json:"toggled"` // the whole text, after a click has crashed or restarted this server
	line    int
	entries []entry // as typed, if they hold more than a term
}

// picture is the typed text while it is being read.
type picture struct {
	lines   []string
	rows    []row
	header  row // the row of indexes, if any
	first   int // the index of the first entries, or notGiven
	servers []Server
	remarks []string // the parts of the rows that are ignored
	notes   []string // the choices that the text has left open
}

func (p *picture) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }

// parse returns a picture even with an error, because its notes may explain that error.
func parse(text string) (*picture, error) {
	if len(text) > maxBytes && labLine.MatchString(text) {
		return &picture{}, errors.New(`this text is too long: paste only the lines below "What the nodes have saved"`)
	}
	if len(text) > maxBytes {
		return &picture{}, fmt.Errorf("this text is too long: type at most %d logs of %d entries", maxServers, maxEntries)
	}
	p := &picture{lines: splitLines(text), first: notGiven}
	read := p.readTable
	if slices.ContainsFunc(p.lines, labLine.MatchString) {
		read = p.readLabLines
	}
	if err := read(); err != nil {
		return p, err
	}
	return p, p.checkServers()
}

// readTable reads logs that a student has typed, or has copied from a table.
func (p *picture) readTable() error {
	p.findRows()
	p.guessHeader()
	if err := p.readLabeledHeaders(); err != nil {
		return err
	}
	p.findServerNumbers()
	if err := p.readServers(); err != nil {
		return err
	}
	if err := p.addOmittedEntries(); err != nil {
		return err
	}
	p.noteColumns()
	p.noteReadings()
	return nil
}

// readServers looks for rich entries only if the rows are not plain terms, so "n1=(1,2)" stays a log of two entries.
func (p *picture) readServers() error {
	err := p.readTerms()
	isRich := func(r row) bool { return richEntry.MatchString(r.text) }
	if err != nil && slices.ContainsFunc(p.rows, isRich) {
		return p.readRichEntries()
	}
	return err
}

// addOmittedEntries gives every log the entries before the first index. Their term is the lowest in the
// picture, so that they invent no term, and change no answer about the other entries.
func (p *picture) addOmittedEntries() error {
	switch {
	case p.first == 0:
		return errors.New("the indexes begin at 0. That is either the first entry, or a dummy entry before it. " +
			"Number the entries from 1, and leave out any dummy")
	case p.first > maxFirst:
		return fmt.Errorf("the first index is at most %d. Subtract the same number from all indexes", maxFirst)
	case p.first == notGiven || p.first == 1:
		p.first = 1
		return nil
	}
	var terms Log
	for _, s := range p.servers {
		terms = append(terms, s.Log...)
	}
	if len(terms) == 0 {
		terms = Log{1}
	}
	lowest := slices.Min(terms)
	omitted := slices.Repeat(Log{lowest}, p.first-1)
	for k, s := range p.servers {
		p.servers[k].Log = slices.Concat(omitted, s.Log)
	}
	p.note("The logs begin at index %d. The answers assume that all servers have the same entries before it, of term %d.", p.first, lowest)
	return nil
}

func (p *picture) checkServers() error {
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

func (p *picture) checkServer(s Server, earlier []Server) error {
	switch {
	case headingLabel.MatchString(s.Label):
		return fmt.Errorf("%q is not a server. Remove the line, or begin it with # and a space", s.Label)
	case len(earlier) == maxServers:
		return fmt.Errorf("there is room for at most %d servers", maxServers)
	case len(s.Log) >= p.first+maxEntries:
		return fmt.Errorf("there is room for at most %d entries in a log", maxEntries)
	case len([]rune(s.Label)) > maxLabel:
		return fmt.Errorf("a label has at most %d characters", maxLabel)
	}
	for _, other := range earlier {
		if (s.Label == "") != (other.Label == "") {
			return fmt.Errorf(`of this line and line %d, only one has a label. Label every server, and begin a row of indexes with "index:"`, other.line)
		}
		if s.Label != "" && s.Label == other.Label {
			return fmt.Errorf("line %d already has the label %s", other.line, s.Label)
		}
	}
	return checkRules(s, earlier, p.first)
}
