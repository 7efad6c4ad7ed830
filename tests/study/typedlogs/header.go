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
// here "Slot".

var (
	// indexLabel matches a label that leaves no doubt that its row is a header, such as "index" or "Log Index".
	indexLabel = regexp.MustCompile(`(?i)^(log[ _]?)?(index|indexes|indices|idx)$`)
	// roleLabel matches a label that names a role, and therefore a server, such as "old leader" or "(L)".
	roleLabel = regexp.MustCompile(`(?i)leader|follower|candidate|primary|^\(?l\)?$`)
	// beforeNumber matches the text before a row's first number, such as "Slot " in "Slot 1 2".
	beforeNumber = regexp.MustCompile(`^\D*`)
	// serverName matches the name of a server where an index is expected, as in "index | S1 | S2".
	serverName = regexp.MustCompile(`\pL\d`)
	// leadingNumber splits a row such as "10 | 1 | 2" into its first number and the rest.
	leadingNumber = regexp.MustCompile(`^(\d+)($|[\s,|│]+[^\s:=].*)`)

	// usualCaption matches the captions that tables commonly have, such as "Slot" or "Server \ Index".
	usualCaption = regexp.MustCompile(`(?i)^((server|node|peer|replica|log|entry|entries|slot|position|pos|` +
		`index|indices|idx|id|name|number|no)s?|[\s#/\\._])+$`)
	// captionAndIndexes splits "Slot 1 2 3" into "Slot" and "1 2 3". The caption has no digits, and may be missing.
	captionAndIndexes = regexp.MustCompile(`^(?:(\D*?)[\s:=,|│]+)?(\d+(?:[\s,|│]+\d+)*)(?:\s*\(\D*\))?$`)
)

// readAsServer is the note about a row that could be a header, but is not taken as one.
const readAsServer = `Line %d is read as the log of a server. If it is a row of indexes, begin it with "index:".`

func (p *parser) hasHeader() bool { return p.header.line > 0 }

// guessHeader removes the first row if it looks like a header, and notes how it reads a row that could be either.
func (p *parser) guessHeader() {
	if len(p.rows) < 2 {
		return
	}
	top, others := p.rows[0], p.rows[1:]
	label := labelOf(top.text)
	match := captionAndIndexes.FindStringSubmatch(top.text)
	if match == nil {
		if usualCaption.MatchString(label) && !indexLabel.MatchString(label) { // An example is "Server;1;2".
			p.note(readAsServer, top.line)
		}
		return
	}
	caption, indexes := strings.Trim(match[1], "*() "), numbersIn(match[2])
	if namesServer(label, others) || !countsUp(indexes) {
		return
	}

	looksLikeHeader := usualCaption.MatchString(caption) || p.standsApart(top, others[0])
	// Many logs are 1 2, and few tables end there. So such a row deserves a note only if it has a label.
	couldBeHeader := len(indexes) > 2 || (label != "" && len(indexes) == 2)
	switch {
	case looksLikeHeader && len(others) >= minServers:
		p.header = top
		p.first = indexes[0]
		p.rows = others
		if !indexLabel.MatchString(caption) {
			p.note("Line %d is read as a row of indexes. If it is the log of a server, label it like the others.", top.line)
		}
	case looksLikeHeader || couldBeHeader:
		p.note(readAsServer, top.line)
	}
}

// namesServer reports whether a label names a role, or is in a series with the label of another row.
func namesServer(label string, others []row) bool {
	if label == "" {
		return false
	}
	isInSeries := func(other row) bool { return areInSeries(label, labelOf(other.text)) }
	return roleLabel.MatchString(label) || slices.ContainsFunc(others, isInSeries)
}

// standsApart reports whether the layout sets the top row apart from the next row, as it does for a header.
func (p *parser) standsApart(top, next row) bool {
	if top.isUnderlined && !next.isUnderlined {
		return true
	}
	if labelOf(top.text) != "" {
		return false
	}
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
	x, y := []rune(strings.Trim(a, "()")), []rune(strings.Trim(b, "()"))
	areSingleLetters := len(x) == 1 && len(y) == 1
	areNeighbors := areSingleLetters && (x[0]+1 == y[0] || y[0]+1 == x[0])
	differOnlyInNumbers := number.ReplaceAllString(a, "#") == number.ReplaceAllString(b, "#")
	return areNeighbors || differOnlyInNumbers
}

// bordersBefore counts the borders of table cells before the first number of a row.
func (p *parser) bordersBefore(r row) int {
	start := beforeNumber.FindString(p.lines[r.line-1])
	return strings.Count(start, "|") + strings.Count(start, "│") + strings.Count(start, "\t")
}

// readLabeledHeaders removes each row such as "index: 5 6 7", and takes the first index from it.
func (p *parser) readLabeledHeaders() error {
	var logs []row
	for _, r := range p.rows {
		indexes := numbersIn(r.text)
		switch {
		case !indexLabel.MatchString(labelOf(r.text)):
			logs = append(logs, r)
		case len(indexes) == 0: // A lone "index:" is dropped.
		case serverName.MatchString(r.text):
			return atLine(r.line, errors.New("this table has a column for each server. Type one server per line"))
		case !countsUp(indexes):
			return atLine(r.line, errors.New("the indexes must count up by one"))
		case p.first != notGiven && p.first != indexes[0]:
			return atLine(r.line, fmt.Errorf("an earlier row of indexes begins at %d", p.first))
		default:
			p.header = r
			p.first = indexes[0]
		}
	}
	p.rows = logs
	return nil
}

// findServerNumbers turns the first number of each row into a label, if those numbers differ and stand under
// the caption. Below the header "Server 1 2", for example, the row "3 1 1" is the log 1 1 of server 3.
func (p *parser) findServerNumbers() {
	numbers := map[string]bool{}
	for _, r := range p.rows {
		match := leadingNumber.FindStringSubmatch(r.text)
		if match != nil {
			numbers[match[1]] = true
		}
	}
	eachHasOwnNumber := len(p.rows) >= minServers && len(numbers) == len(p.rows)
	if !p.hasHeader() || !eachHasOwnNumber {
		return
	}
	if !p.beginsUnderCaption(p.rows[0]) {
		p.note("The first number of each row is read as a term. If it names the server, put a colon after it.")
		return
	}
	p.note(`The first number of each row is read as the name of a server. ` +
		`If it is a term, put a label such as "S1:" before it.`)
	for k, r := range p.rows {
		p.rows[k].text = leadingNumber.ReplaceAllString(r.text, "$1: $2")
	}
}

// beginsUnderCaption reports whether the first number of a row stands in the column of the header's caption.
func (p *parser) beginsUnderCaption(r row) bool {
	caption := strings.TrimSpace(beforeNumber.FindString(p.header.text))
	borders := p.bordersBefore(p.header)
	if borders > 0 && !strings.HasSuffix(caption, ":") {
		return p.bordersBefore(r) < borders
	}
	// Without borders, only the caption can tell. "index:" tells nothing, because it also heads logs without labels.
	return caption != "" && !indexLabel.MatchString(labelOf(caption))
}
