package typedlogs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file finds the header: the row that holds the indexes of the entries. That takes some guessing, because the
// header "Slot 1 2 3" looks much like the log "S1 1 2 3". The caption is the header's text before the first index,
// here "Slot". A label is the text that begins any row and names it.

var (
	// indexLabel matches a label that leaves no doubt that its row is a header, such as "index" or "Log Index".
	indexLabel = regexp.MustCompile(`(?i)^(log[ _]?)?(index|indexes|indices|idx)$`)
	// usualCaption matches the captions that tables commonly have, such as "Slot" or "Server \ Index".
	usualCaption = regexp.MustCompile(`(?i)^((server|node|peer|replica|log|entry|entries|slot|position|pos|` +
		`index|indices|idx|id|name|number|no)s?|[\s#/\\._])+$`)
	// captionAndIndexes splits "Slot 1 2 3" into "Slot" and "1 2 3". The caption has no digits, and may be missing.
	captionAndIndexes = regexp.MustCompile(`^(?:(\D*?)[\s:=,|│]+)?` + // the caption
		`(\d+(?:[\s,|│]+\d+)*)` + // the indexes
		`(?:\s*\(\D*\))?$`) // perhaps a remark, such as "(index)"
)

// readAsServerNote is the note about a row that could be a header, but is not taken as one.
const readAsServerNote = `Line %d is read as the log of a server. If it is a row of indexes, begin it with "index:".`

func (p *parser) hasHeader() bool { return p.header.line > 0 }

// guessHeader takes the top row as the header if it looks like a header. It then removes that row from p.rows, and sets
// p.firstIndex. If the row could also be meant the other way, a note tells the student how it was read.
func (p *parser) guessHeader() {
	if len(p.rows) <= 1 {
		return
	}
	top, others := p.rows[0], p.rows[1:]
	label := labelOf(top.text)
	match := captionAndIndexes.FindStringSubmatch(top.text)
	if match == nil {
		// A row such as "Server;1;2" has a caption, but not the form of a header. An explicit "index" needs no note,
		// because readLabeledHeaders takes that row in any form.
		if usualCaption.MatchString(label) && !indexLabel.MatchString(label) {
			p.note(readAsServerNote, top.line)
		}
		return
	}
	caption := strings.Trim(match[1], "*() ") // Markdown writes a bold caption as **Index**.
	indexes := numbersIn(match[2])
	if namesServer(label, others) || !countsUp(indexes) {
		return
	}

	looksLikeHeader := usualCaption.MatchString(caption) || p.standsApart(top, others[0])
	// The row 1 2 is a common log and an unlikely header, so two numbers deserve a note only after a label.
	couldBeHeader := len(indexes) > 2 || (label != "" && len(indexes) == 2)
	switch {
	case looksLikeHeader && len(others) >= minServers: // With fewer rows left, the top row is needed as a server.
		p.header = top
		p.firstIndex = indexes[0]
		p.rows = others
		if !indexLabel.MatchString(caption) {
			p.note("Line %d is read as a row of indexes. "+
				"If it is the log of a server, label it like the others.", top.line)
		}
	case looksLikeHeader || couldBeHeader:
		p.note(readAsServerNote, top.line)
	}
}

// roleLabel matches a label that names a role, such as "old leader" or "(L)".
var roleLabel = regexp.MustCompile(`(?i)leader|follower|candidate|primary|^\(?l\)?$`)

// namesServer reports whether a label clearly belongs to a server: it names a role, such as "leader", or it is in a
// series with the label of another row, as S1 is with S2.
func namesServer(label string, others []row) bool {
	if label == "" {
		return false
	}
	isInSeries := func(other row) bool { return areInSeries(label, labelOf(other.text)) }
	return roleLabel.MatchString(label) || slices.ContainsFunc(others, isInSeries)
}

// standsApart reports whether the layout sets the top row apart from the next row, as it does for a header. Either only
// the top row is underlined, or the top row has no label while the next row has something in the labels' column.
func (p *parser) standsApart(top, next row) bool {
	if top.isUnderlined && !next.isUnderlined {
		return true
	}
	if labelOf(top.text) != "" {
		return false
	}
	// In "| | 1 | 2 |" above "| 7 | 1 | 1 |", the top row's first number stands one cell further right.
	hasBlankCaption := strings.ContainsAny(top.text, "|│") && p.bordersBefore(top) > p.bordersBefore(next)
	return hasBlankCaption || labelOf(next.text) != ""
}

// countsUp reports whether each number is one more than the number before it.
func countsUp(numbers []int) bool {
	for k, n := range numbers {
		if n != numbers[0]+k {
			return false
		}
	}
	return true
}

// areInSeries reports whether two labels differ only in a number, as S1 and S2 do, or are neighbors, as (a) and (b) are.
func areInSeries(a, b string) bool {
	withoutNumbers := func(label string) string { return numberPattern.ReplaceAllString(label, "#") }
	if withoutNumbers(a) == withoutNumbers(b) {
		return true
	}
	lettersA := []rune(strings.Trim(a, "()"))
	lettersB := []rune(strings.Trim(b, "()"))
	if len(lettersA) != 1 || len(lettersB) != 1 {
		return false
	}
	distance := lettersA[0] - lettersB[0]
	return distance == 1 || distance == -1
}

// beforeNumber matches the text before a row's first number, such as "Slot " in "Slot 1 2".
var beforeNumber = regexp.MustCompile(`^\D*`)

// bordersBefore counts the borders of table cells before the first number of a row. It reads the line as typed, because
// the row's text has lost its leading borders.
func (p *parser) bordersBefore(r row) int {
	start := beforeNumber.FindString(p.lines[r.line-1])
	return strings.Count(start, "|") + strings.Count(start, "│") + strings.Count(start, "\t")
}

// serverAsColumn matches the name of a server where an index is expected, as in "index | S1 | S2".
var serverAsColumn = regexp.MustCompile(`\pL\d`)

// readLabeledHeaders removes each row such as "index: 5 6 7", wherever it stands, and sets p.firstIndex from that row.
func (p *parser) readLabeledHeaders() error {
	var logs []row
	for _, r := range p.rows {
		indexes := numbersIn(r.text)
		switch {
		case !indexLabel.MatchString(labelOf(r.text)):
			logs = append(logs, r)
		case len(indexes) == 0: // A lone "index:" is dropped.
		case serverAsColumn.MatchString(r.text):
			return atLine(r.line, errors.New("this table has a column for each server. Type one server per line"))
		case !countsUp(indexes):
			return atLine(r.line, errors.New("the indexes must count up by one"))
		case p.firstIndex != notGiven && p.firstIndex != indexes[0]:
			return atLine(r.line, fmt.Errorf("an earlier row of indexes begins at %d", p.firstIndex))
		default:
			p.header = r
			p.firstIndex = indexes[0]
		}
	}
	p.rows = logs
	return nil
}
