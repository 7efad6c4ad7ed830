package typedlogs

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"dbdb/raft"
)

// This file reads a plain row, such as "S1: 1 1 2": an optional label that names the server, and then the bare term of
// each entry. The row has already lost its remarks, such as "down" (see rows.go).

// typeOnlyTerms ends an error with the notation that always works.
const typeOnlyTerms = "Type only the term of each entry, as in S1: 1 1 2"

var errMissingTerm = errors.New("a term is missing, but a log has no gaps: " +
	"a follower accepts an entry only if it has the entry before it (§5.3)")

// readPlainRows makes a server of each row. It replaces p.servers, because it runs again if the rows turn out to have
// compound entries.
func (p *parser) readPlainRows() error {
	p.servers = nil
	for _, r := range p.rows {
		log, err := parseLog(r.text)
		if err != nil {
			return atLine(r.line, err)
		}
		p.servers = append(p.servers, Server{
			Label:   labelOf(r.text),
			Log:     log,
			IsDown:  r.isDown,
			Toggled: p.textWithDownToggled(r.line),
			line:    r.line,
			entries: r.entries,
		})
	}
	return nil
}

// parseLog returns the terms after the label of a row.
func parseLog(text string) (Log, error) {
	if err := checkUnambiguous(text); err != nil {
		return nil, err
	}
	_, terms := splitLabel(text)
	log := Log{}
	for _, word := range strings.FieldsFunc(terms, isSeparatorOrBracket) {
		term, err := strconv.Atoi(word)
		if err != nil || term < 1 || term > maxTerm {
			return nil, fmt.Errorf("%.20q is not a term from 1 to %d. %s", word, maxTerm, typeOnlyTerms)
		}
		log = append(log, raft.Term(term))
	}
	return log, nil
}

// These patterns match the rows that checkUnambiguous rejects.
var (
	// entryInLabel matches a label that has swallowed the start of an entry.
	entryInLabel = regexp.MustCompile(anyOf(
		`[(<⟨][^)>⟩]*=$`, // "S1 (1,x="
		`^((\pL\d*|\(\pL\w*\))[\s|│]+)?\d+[\s:]+\pL\w*\s*=$`, // "S1 1 x=" or "(a) 1 x="
	))
	missingTerm = regexp.MustCompile(anyOf(
		`[,;]\s*[,;]`,       // 1,,2
		`[|│]\s+[|│]`,       // 1 | | 2
		`[-_][\s,]+[Tt]?\d`, // 1 - 2
	))
	// severalNumbers matches entries that have more than one number each.
	severalNumbers = regexp.MustCompile(anyOf(
		`\d[\s,]+\d+[])>}][\s,|]*[[(<{]`,  // (1,1) (1,2)
		`^[\s|]*\d+,\d+([\s|]+\d+,\d+)+$`, // 1,1 1,2
	))
	// joinedTerms matches a log such as "112", which is more likely three terms than one.
	joinedTerms = regexp.MustCompile(`^\s*\d{3,}$`)
)

// checkUnambiguous rejects a row that parseLog would otherwise read as a log that the student did not mean.
func checkUnambiguous(text string) error {
	label, terms := splitLabel(text)
	// A short label alone, such as "S3" or "(a)", is a server with an empty log. A longer word may be a heading.
	isLoneWord := label == text && len(label) > len("(a)") && !strings.HasSuffix(label, ":")
	switch {
	case isLoneWord:
		return fmt.Errorf("%.20q has no terms. Remove the line, or add a dash for an empty log", label)
	case entryInLabel.MatchString(label):
		return fmt.Errorf("%.20q is either a label or the start of an entry. %s", label, typeOnlyTerms)
	case missingTerm.MatchString(terms):
		return errMissingTerm
	case severalNumbers.MatchString(terms):
		return errors.New("these entries have several numbers each. " + typeOnlyTerms)
	case joinedTerms.MatchString(terms):
		return errors.New("put spaces between the terms, as in 1 1 2. If this is a single term, put it in brackets")
	}
	return nil
}

var (
	// plainLabel matches the label of a row.
	plainLabel = regexp.MustCompile(`(?i)^` + anyOf(
		`[^:=]+[:=]`,          // "old leader:"
		`(?:server|node) \d+`, // "Server 1"
		`\(\pL\w*\)`,          // "(a)"
		`\pL[\pL\w]*`,         // "S1"
		`\d[.)](?:\s|$)`,      // "1) "
	) + `[.)]?`)
	// arrowAfterLabel matches an arrow or a dash between a label and its log, as in "S1 -> 1".
	arrowAfterLabel = regexp.MustCompile(`^\s*(->|→|[-–—]\s)`)
	// emptyEnd matches the marks for unused indexes at the end of a row, as in "1 2 - -" or "S3: (empty)".
	emptyEnd = regexp.MustCompile(`(?i)(\(?empty\)?|[-–—_∅\s,;|│])+$`)
)

// splitLabel splits "S1: 1 2 -" into "S1:" and " 1 2". The label is empty if the row has none.
func splitLabel(text string) (label, terms string) {
	text = emptyEnd.ReplaceAllString(text, "")
	label = plainLabel.FindString(text)
	terms = text[len(label):]
	// After a colon, a dash marks a missing term, as in "S1: - 2". So that dash must stay.
	if label != "" && !strings.HasSuffix(label, ":") {
		terms = arrowAfterLabel.ReplaceAllString(terms, "")
	}
	return label, terms
}

// labelOf returns the label of a row without its punctuation, such as "S1" for "S1: 1 2".
func labelOf(text string) string {
	label, _ := splitLabel(text)
	return strings.Trim(label, ":=.\"' \t")
}
