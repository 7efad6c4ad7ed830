package typedlogs

import (
	"regexp"
	"strings"
)

// This file recognizes tables that name their servers by bare numbers. Such a name looks like a term, so only the
// header, the row of indexes, can reveal it. Here the first column stands under the header's caption, "Server", and
// not under an index. So the last row is the log 1 1 of server 3:
//
//	Server | 1 | 2
//	2      | 1 |
//	3      | 1 | 1

// leadingNumber splits a row such as "10 | 1 | 2" into its first number and the rest.
var leadingNumber = regexp.MustCompile(`^(\d+)($|[\s,|│]+[^\s:=].*)`)

// labelNumberedServers turns the first number of each row into a label, if those numbers differ and stand under the
// caption. Whenever the numbers differ below a header, a note tells the student how they were read.
func (p *parser) labelNumberedServers() {
	if !p.hasHeader() || len(p.rows) < minServers || !beginWithDistinctNumbers(p.rows) {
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

func beginWithDistinctNumbers(rows []row) bool {
	seen := map[string]bool{}
	for _, r := range rows {
		match := leadingNumber.FindStringSubmatch(r.text)
		if match == nil {
			return false
		}
		number := match[1]
		if seen[number] {
			return false
		}
		seen[number] = true
	}
	return true
}

// beginsUnderCaption reports whether the first number of a row stands in the column of the header's caption.
func (p *parser) beginsUnderCaption(r row) bool {
	caption := strings.TrimSpace(beforeNumber.FindString(p.header.text))
	borders := p.bordersBefore(p.header)
	captionHasOwnCell := borders > 0 && !strings.HasSuffix(caption, ":")
	if captionHasOwnCell {
		return p.bordersBefore(r) < borders
	}
	// Otherwise only the caption's words can tell. "index" tells nothing, because it also heads logs without labels.
	return caption != "" && !indexLabel.MatchString(labelOf(caption))
}
