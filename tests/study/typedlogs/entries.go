package typedlogs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file rewrites rich entries, such as T2, 2.5, (2, x=3) or <2,5,add>, as plain terms. A row takes these steps:
//
//	typed            S1: (T1, x←3) (T2, y←4)
//	normalize        (1†, x=3) (2†, y=4)       † follows a number that is named as a term.
//	maskCommands     (1†, ccc) (2†, ccc)       Only terms and indexes are left as numbers.
//	readRichEntries  S1:[1][2]

var (
	number               = regexp.MustCompile(`\d+`)                                     // "12"
	namedTerm            = regexp.MustCompile(`(?i)"?\b(?:term"?\s*[:=]?\s*|t)(\d+)\b`)  // "T2" or "term: 2"
	namedIndex           = regexp.MustCompile(`(?i)"?\b(?:index|idx)"?\s*[:=]?\s*(\d+)`) // "index: 5" or "idx=5"
	indexAtTerm          = regexp.MustCompile(`\d@\d`)                                   // "3@2"
	group                = regexp.MustCompile(`[(<{[][^()<>{}[\]]*[)>}\]]`)              // the inner brackets of "[(1, 2)]"
	commandAfterTerm     = regexp.MustCompile(`[\d†](?:\s*\(c[ c\d]*\)|(?:\s+c+)+)`)     // "2 c" or "2 (c)" in a mask
	commandWithArguments = regexp.MustCompile(`c[ c\d]*`)                                // "ccc c 5", the mask of "set x 5"
	commandPart          = regexp.MustCompile(`\pL[\pL\d_]*|\d+|[-+*=]`)                 // "x", "=" and "3" in "x = 3"
	listOfEntries        = regexp.MustCompile(`\d†?[.:@/c]|†.*†`)                        // the group "[1.1, 1.2]", but not "(1, 2)"

	// richEntry matches the signs of a rich entry.
	richEntry = regexp.MustCompile("(?i)" + strings.Join([]string{
		`[:=|,\s]t\d|\bterm\W*\d+\W`,                       // T2, or term: 2
		`\d[.:@/]\w|\d\(?\pL`,                              // 2.5, 2:x, 2x or 2(x)
		`\d,\d+[\s|]+\d+,\d`,                               // 2,5 2,6
		`\d[\s,]+\d+[])>}⟩][\s,|]*[[(<{⟨]`,                 // (2,5) (2,6)
		`[(<{[⟨][^()<>{}[\]]*(\d,\s*"?\pL|\pL[^(]*,\s*\d)`, // (2, x) or (x, 2)
		`\d\s+\(?\pL\w*\s*(=|←|<-)|\|\s*\d+ \pL`,           // 2 x=3, or | 2 add |
	}, "|"))
	// richLabel matches only the "S1" in "S1 1:x", where plainLabel would reach to the colon.
	richLabel = regexp.MustCompile(`(?i)^(?:\pL[\pL ]*(?:\d+|\pL)?\s*[:=]|(?:server|node) \d+|\(\pL\w*\)|\pL[\pL\w]*|\d+[.:)]\s)[.:=)]?`)
	// command matches add, "add", put(x,3), x=3 and cmd: "add".
	command = regexp.MustCompile(`"?\pL[\w-]*(?:\([^()]*\)|"?\s*(?:←|<-|:=|=|:)\s*(?:"[^"]*"|-?\w+))?"?`)
	// maskedEntry matches "(2, ccc)", "2,5" and "2:c".
	maskedEntry = regexp.MustCompile(group.String() + `|\d+,\d+\b|[^\s,;|│()<>{}[\]]+`)
)

// entry is a rich entry.
type entry struct {
	numbers []int  // the term and perhaps the index, in their typed order
	termAt  int    // the position of the number that is named as the term, or notGiven
	command string // its parts, joined by spaces, so that the typed spaces and quotes do not count
}

func numbersIn(text string) (numbers []int) {
	for _, word := range number.FindAllString(text, -1) {
		value, _ := strconv.Atoi(word) // A number that overflows becomes the largest int, and is rejected later.
		numbers = append(numbers, value)
	}
	return numbers
}

func (p *picture) readRichEntries() error {
	for k, r := range p.rows {
		label, rest := splitRichLabel(r.text)
		entries, err := parseEntries(rest)
		if err != nil {
			return atLine(r.line, err)
		}
		p.rows[k].text = label
		p.rows[k].richText = rest
		p.rows[k].entries = entries
	}
	termAt, err := p.findTermPosition()
	if err != nil {
		return err
	}
	for k, r := range p.rows {
		for _, e := range r.entries {
			p.rows[k].text += fmt.Sprintf("[%d]", e.numbers[termAt])
		}
	}
	return p.readTerms()
}

// splitRichLabel splits "S1 = T1 T2" into "S1:" and " T1 T2". In "T1 T2", the first word is an entry and no label.
func splitRichLabel(text string) (label, rest string) {
	label = richLabel.FindString(text)
	if label == "" || label == namedTerm.FindString(label) {
		return "", text
	}
	return strings.TrimRight(label, ":= ") + ":", text[len(label):]
}

func parseEntries(text string) (entries []entry, err error) {
	text = afterLabel.ReplaceAllString(text, "")
	text = emptyEnd.ReplaceAllString(text, "")
	if gap.MatchString(text) {
		return nil, errGap
	}
	text = normalize(text)
	mask := maskCommands(text)
	for _, at := range maskedEntry.FindAllStringIndex(mask, -1) {
		start, end := at[0], at[1]
		if strings.TrimFunc(mask[start:end], isSeparatorOrBracket) == "" {
			continue
		}
		e := parseEntry(text[start:end], mask[start:end])
		entries = append(entries, e)
		if len(e.numbers) == 0 || len(e.numbers) > 2 {
			return nil, fmt.Errorf("entry %d must hold a term, and at most one other number, its index. %s", len(entries), typeOnlyTerms)
		}
		isLikeFirst := e.termAt == entries[0].termAt && (e.command == "") == (entries[0].command == "")
		if !isLikeFirst {
			return nil, fmt.Errorf("entry %d is written unlike the first, so it is either an entry or a remark. "+
				"Write all entries alike, and remove remarks", len(entries))
		}
	}
	return entries, nil
}

func normalize(text string) string {
	text = namedTerm.ReplaceAllString(text, "$1†")
	text = namedIndex.ReplaceAllString(text, "$1")
	return strings.NewReplacer("←", "=", "<-", "=", ":=", "=", "⟨", "<", "⟩", ">").Replace(text)
}

// maskCommands overwrites each command with the letter c, so that its numbers and brackets are not read as
// parts of the log. Every byte keeps its position, so an entry found in the mask can be looked up in the text.
func maskCommands(text string) string {
	cover := func(s string) string { return strings.Repeat("c", len(s)) }
	mask := command.ReplaceAllStringFunc(text, cover)
	mask = commandAfterTerm.ReplaceAllStringFunc(mask, func(s string) string {
		tail := strings.TrimLeft(s, "0123456789†")
		return strings.TrimSuffix(s, tail) + cover(tail)
	})
	return group.ReplaceAllStringFunc(mask, func(g string) string {
		if listOfEntries.MatchString(g) {
			return " " + g[1:len(g)-1] + " " // Spaces replace the brackets.
		}
		return commandWithArguments.ReplaceAllStringFunc(g, cover)
	})
}

// parseEntry takes the numbers from the mask of an entry, and the command from its text.
func parseEntry(text, mask string) entry {
	e := entry{numbers: numbersIn(mask), termAt: notGiven}
	if before, _, isNamed := strings.Cut(mask, "†"); isNamed {
		e.termAt = len(numbersIn(before)) - 1
	}
	hasCommand := strings.Contains(mask, "c")
	var parts []string
	for _, at := range commandPart.FindAllStringIndex(text, -1) {
		start, end := at[0], at[1]
		if hasCommand && !number.MatchString(mask[start:end]) { // An unmasked number is the term or the index.
			parts = append(parts, text[start:end])
		}
	}
	e.command = strings.Join(parts, " ")
	return e
}

// findTermPosition returns the position of the term among the numbers of each entry. Of two numbers,
// the index is the number that counts up along each log, so this step also finds the first index.
func (p *picture) findTermPosition() (int, error) {
	isPair := func(e entry) bool { return len(e.numbers) == 2 }
	hasPair := func(r row) bool { return slices.ContainsFunc(r.entries, isPair) }
	if !slices.ContainsFunc(p.rows, hasPair) {
		return 0, nil
	}
	leftStart, leftFits := p.indexesAt(0)
	rightStart, rightFits := p.indexesAt(1)
	hasAtSign := func(r row) bool { return indexAtTerm.MatchString(r.richText) }
	switch {
	case leftFits && slices.ContainsFunc(p.rows, hasAtSign): // The lab, the course and the playground write index@term.
		p.first = leftStart
		return 1, nil
	case leftFits && rightFits && leftStart != rightStart:
		return 0, fmt.Errorf(`each entry is either (term, index), so that the logs begin at index %d, or (index, term), so that they begin at index %d. `+
			`Add the line "index: %[1]d" or "index: %[2]d" above them`, rightStart, leftStart)
	case rightFits:
		if leftFits {
			p.note("Each entry is read as (term, index). As (index, term), it would be the same entry.")
		} else {
			p.note("Each entry is read as (term, index). As (index, term), the indexes would not fit.")
		}
		p.first = rightStart
		return 0, nil
	case leftFits:
		p.note("Each entry is read as (index, term). As (term, index), the indexes would not fit.")
		p.first = leftStart
		return 1, nil
	}
	return 0, errors.New("these entries are neither (term, index) nor (index, term): no number counts up from the same index in every log. " +
		typeOnlyTerms)
}

// indexesAt reports whether the numbers at a position of the entries can be indexes, and returns the first index.
func (p *picture) indexesAt(position int) (first int, fits bool) {
	first = p.first
	for _, r := range p.rows {
		for k, e := range r.entries {
			if len(e.numbers) != 2 || e.termAt == position {
				return 0, false
			}
			if first == notGiven {
				first = e.numbers[position]
			}
			if e.numbers[position] != first+k {
				return 0, false
			}
		}
	}
	return first, true
}
