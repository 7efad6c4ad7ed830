package typedlogs

import (
	"fmt"
	"regexp"
	"strings"
)

// This file reads compound entries, which hold more than a bare term, such as T2, 2.5, (2, x=3) or <2,5,add>.
// It rewrites each row with bare terms, which plain.go can read. So "S1: (T1, x←3) (T2, y←4)" becomes "S1:[1][2]".
//
// A command may hold numbers and brackets too. So this file looks for the entries in the row's mask (see mask.go),
// here "(1†, ccc) (2†, ccc)". In a mask, the letter c covers each command, and † follows a number named as a term.

// compoundSign matches any sign that a row has compound entries.
var compoundSign = regexp.MustCompile(`(?i)` + anyOf(
	`[:=|,\s]t\d`,                        // T2
	`\bterm\W*\d+\W`,                     // term: 2,
	`\d[.:@/]\w`,                         // 2.5 or 2:x
	`\d\(?\pL`,                           // 2x or 2(x)
	`\d,\d+[\s|]+\d+,\d`,                 // 2,5 2,6
	`\d[\s,]+\d+[])>}⟩][\s,|]*[[(<{⟨]`,   // (2,5) (2,6)
	`[(<{[⟨][^()<>{}[\]]*\d,\s*"?\pL`,    // (2, x)
	`[(<{[⟨][^()<>{}[\]]*\pL[^(]*,\s*\d`, // (x, 2)
	`\d\s+\(?\pL\w*\s*(=|←|<-)`,          // 2 x=3
	`\|\s*\d+ \pL`,                       // | 2 add |
))

// compoundEntry is an entry as the student has typed it.
type compoundEntry struct {
	numbers  []int  // the term and perhaps the index, in their typed order
	termSide int    // which element of numbers the student has named as the term, as in "T2", or notGiven
	command  string // the command's parts, joined by spaces, so that the typed spaces and quotes do not count
}

// readCompoundEntries makes a server of each row. It parses all rows before it rewrites any, because only all
// entries together tell which of two numbers is the term.
func (p *parser) readCompoundEntries() error {
	for k, r := range p.rows {
		label, rest := splitCompoundLabel(r.text)
		entries, err := parseEntries(rest)
		if err != nil {
			return atLine(r.line, err)
		}
		p.rows[k].text = label
		p.rows[k].compoundText = rest
		p.rows[k].entries = entries
	}
	termSide, err := p.resolvePairs()
	if err != nil {
		return err
	}
	for k, r := range p.rows {
		for _, e := range r.entries {
			p.rows[k].text += fmt.Sprintf("[%d]", e.numbers[termSide])
		}
	}
	return p.readPlainRows()
}

// compoundLabel matches a label before compound entries. In "S1 1:x" it matches only "S1", whereas plainLabel would
// reach to the colon.
var compoundLabel = regexp.MustCompile(`(?i)^` + anyOf(
	`\pL[\pL ]*(?:\d+|\pL)?\s*[:=]`, // "old leader:" or "Server 1 ="
	`(?:server|node) \d+`,           // "Server 1"
	`\(\pL\w*\)`,                    // "(a)"
	`\pL[\pL\w]*`,                   // "S1"
	`\d+[.:)]\s`,                    // "1. "
) + `[.:=)]?`)

// splitCompoundLabel splits "S1 = T1 T2" into "S1:" and " T1 T2".
// In "T1 T2", the first word is an entry, so the label is empty.
func splitCompoundLabel(text string) (label, rest string) {
	label = compoundLabel.FindString(text)
	if label == "" || label == namedTerm.FindString(label) {
		return "", text
	}
	return strings.TrimRight(label, ":= ") + ":", text[len(label):]
}

// maskedEntry matches one entry in a mask.
var maskedEntry = regexp.MustCompile(anyOf(
	innermostBrackets.String(), // (2, ccc)
	`\d+,\d+\b`,                // 2,5
	`[^\s,;|│()<>{}[\]]+`,      // 2:c, or any other word
))

// parseEntries reads the entries that follow the label of a row.
func parseEntries(text string) ([]compoundEntry, error) {
	text = arrowAfterLabel.ReplaceAllString(text, "")
	text = emptyEnd.ReplaceAllString(text, "")
	if missingTerm.MatchString(text) {
		return nil, errMissingTerm
	}
	text = normalize(text)
	mask := maskCommands(text)
	matches := maskedEntry.FindAllStringIndex(mask, -1)
	var entries []compoundEntry
	for _, match := range matches {
		start, end := match[0], match[1]
		isBlank := strings.TrimFunc(mask[start:end], isSeparatorOrBracket) == ""
		if isBlank {
			continue
		}
		entry := parseEntry(text[start:end], mask[start:end])
		entries = append(entries, entry)
		if len(entry.numbers) != 1 && !entry.isPair() {
			return nil, fmt.Errorf("entry %d must hold a term, and at most one other number, its index. %s",
				len(entries), typeOnlyTerms)
		}
		if !entry.isWrittenLike(entries[0]) {
			return nil, fmt.Errorf("entry %d is written unlike the first, so it is either an entry or a remark. "+
				"Write all entries alike, and remove remarks", len(entries))
		}
	}
	return entries, nil
}

// isPair reports whether an entry has both a term and an index.
func (e compoundEntry) isPair() bool { return len(e.numbers) == 2 }

// isWrittenLike reports whether two entries name their terms alike, and either both have a command or neither has.
func (e compoundEntry) isWrittenLike(other compoundEntry) bool {
	return e.termSide == other.termSide && e.hasCommand() == other.hasCommand()
}

func (e compoundEntry) hasCommand() bool { return e.command != "" }

// commandPart matches a word, a number or an operator, such as "x", "=" and "3" in "x = 3".
var commandPart = regexp.MustCompile(`\pL[\pL\d_]*|\d+|[-+*=]`)

// parseEntry takes the numbers from the mask of an entry, and the command from its text.
func parseEntry(text, mask string) compoundEntry {
	e := compoundEntry{numbers: numbersIn(mask), termSide: notGiven}
	before, _, isNamed := strings.Cut(mask, termMark)
	if isNamed {
		e.termSide = len(numbersIn(before)) - 1 // The term is the last number before the mark.
	}
	if !strings.Contains(mask, commandMark) {
		return e
	}
	var parts []string
	for _, match := range commandPart.FindAllStringIndex(text, -1) {
		start, end := match[0], match[1]
		isTermOrIndex := numberPattern.MatchString(mask[start:end]) // The mask covers all other numbers.
		if !isTermOrIndex {
			parts = append(parts, text[start:end])
		}
	}
	e.command = strings.Join(parts, " ")
	return e
}
