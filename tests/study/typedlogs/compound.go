package typedlogs

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// This file reads compound entries, which hold more than a bare term, such as T2, 2.5, (2, x=3) or <2,5,add>.
// It rewrites each row with bare terms, which plain.go can read. The difficulty is that a command may hold numbers and
// brackets too, so the commands are masked first. A row takes these steps:
//
//	as typed             S1: (T1, x←3) (T2, y←4)
//	normalize            (1†, x=3) (2†, y=4)       † follows a number that the student has named as a term.
//	maskCommands         (1†, ccc) (2†, ccc)       In this mask, only terms and indexes are left as numbers.
//	readCompoundEntries  S1:[1][2]

var (
	number = regexp.MustCompile(`\d+`)

	// namedTerm matches a number that is named as a term, as in "T2" or "term: 2".
	namedTerm = regexp.MustCompile(`(?i)"?\b(?:term"?\s*[:=]?\s*|t)(\d+)\b`)
	// namedIndex matches a number that is named as an index, as in "index: 5" or "idx=5".
	namedIndex = regexp.MustCompile(`(?i)"?\b(?:index|idx)"?\s*[:=]?\s*(\d+)`)
	// group matches innermost brackets with their content, such as "(1, 2)" in "[(1, 2)]".
	group = regexp.MustCompile(`[(<{[][^()<>{}[\]]*[)>}\]]`)
	// commandAfterTerm matches a term and the masked command after it, as in "2 c" or "2 (c)".
	commandAfterTerm = regexp.MustCompile(`[\d†](?:\s*\(c[ c\d]*\)|(?:\s+c+)+)`)
	// commandWithArguments matches a masked command with numbers in it, such as "ccc c 5", the mask of "set x 5".
	commandWithArguments = regexp.MustCompile(`c[ c\d]*`)
	// commandPart matches a word, a number or an operator, such as "x", "=" and "3" in "x = 3".
	commandPart = regexp.MustCompile(`\pL[\pL\d_]*|\d+|[-+*=]`)
	// listOfEntries matches a group that holds whole entries, such as "[1.1, 1.2]", but not the single entry "(1, 2)".
	listOfEntries = regexp.MustCompile(`\d†?[.:@/c]|†.*†`)

	// compoundSign matches any sign that a row has compound entries.
	compoundSign = regexp.MustCompile("(?i)" + strings.Join([]string{
		`[:=|,\s]t\d|\bterm\W*\d+\W`,                       // T2, or term: 2
		`\d[.:@/]\w|\d\(?\pL`,                              // 2.5, 2:x, 2x or 2(x)
		`\d,\d+[\s|]+\d+,\d`,                               // 2,5 2,6
		`\d[\s,]+\d+[])>}⟩][\s,|]*[[(<{⟨]`,                 // (2,5) (2,6)
		`[(<{[⟨][^()<>{}[\]]*(\d,\s*"?\pL|\pL[^(]*,\s*\d)`, // (2, x) or (x, 2)
		`\d\s+\(?\pL\w*\s*(=|←|<-)|\|\s*\d+ \pL`,           // 2 x=3, or | 2 add |
	}, "|"))
	// compoundLabel matches a label before compound entries. In "S1 1:x" it matches only "S1", whereas plainLabel would
	// reach to the colon.
	compoundLabel = regexp.MustCompile(`(?i)^(?:\pL[\pL ]*(?:\d+|\pL)?\s*[:=]|(?:server|node) \d+|` +
		`\(\pL\w*\)|\pL[\pL\w]*|\d+[.:)]\s)[.:=)]?`)
	// command matches a command, such as add, "add", put(x,3), x=3 and cmd: "add".
	command = regexp.MustCompile(`"?\pL[\w-]*(?:\([^()]*\)|"?\s*(?:←|<-|:=|=|:)\s*(?:"[^"]*"|-?\w+))?"?`)
	// maskedEntry matches one entry in a mask, such as "(2, ccc)", "2,5" and "2:c".
	maskedEntry = regexp.MustCompile(group.String() + `|\d+,\d+\b|[^\s,;|│()<>{}[\]]+`)
)

// compoundEntry is an entry as the student has typed it.
type compoundEntry struct {
	numbers  []int  // the term and perhaps the index, in their typed order
	termSide int    // which element of numbers the student has named as the term, as in "T2", or notGiven
	command  string // the command's parts, joined by spaces, so that the typed spaces and quotes do not count
}

// readCompoundEntries makes a server of each row. It parses all rows before it rewrites any, because it takes all
// entries to tell which of two numbers is the term.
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
	termSide, err := p.findTermSide()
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

// splitCompoundLabel splits "S1 = T1 T2" into "S1:" and " T1 T2". In "T1 T2", the first word is an entry and no label.
func splitCompoundLabel(text string) (label, rest string) {
	label = compoundLabel.FindString(text)
	if label == "" || label == namedTerm.FindString(label) {
		return "", text
	}
	return strings.TrimRight(label, ":= ") + ":", text[len(label):]
}

// parseEntries reads the entries that follow the label of a row.
func parseEntries(text string) ([]compoundEntry, error) {
	text = afterLabel.ReplaceAllString(text, "")
	text = emptyEnd.ReplaceAllString(text, "")
	if gap.MatchString(text) {
		return nil, errGap
	}
	text = normalize(text)
	mask := maskCommands(text)
	var entries []compoundEntry
	for _, at := range maskedEntry.FindAllStringIndex(mask, -1) {
		start, end := at[0], at[1]
		isBlank := strings.TrimFunc(mask[start:end], isSeparatorOrBracket) == ""
		if isBlank {
			continue
		}
		e := parseEntry(text[start:end], mask[start:end])
		entries = append(entries, e)
		if len(e.numbers) == 0 || len(e.numbers) > 2 {
			return nil, fmt.Errorf("entry %d must hold a term, and at most one other number, its index. %s",
				len(entries), typeOnlyTerms)
		}
		if !e.isWrittenLike(entries[0]) {
			return nil, fmt.Errorf("entry %d is written unlike the first, so it is either an entry or a remark. "+
				"Write all entries alike, and remove remarks", len(entries))
		}
	}
	return entries, nil
}

// isWrittenLike reports whether two entries name their terms alike, and either both have a command or neither has.
func (e compoundEntry) isWrittenLike(other compoundEntry) bool {
	return e.termSide == other.termSide && (e.command == "") == (other.command == "")
}

// normalize removes the words for term and index, so that they are not taken for commands, and marks each named term
// with †. It also gives assignments and angle brackets one spelling each.
func normalize(text string) string {
	text = namedTerm.ReplaceAllString(text, "$1†")
	text = namedIndex.ReplaceAllString(text, "$1")
	return strings.NewReplacer("←", "=", "<-", "=", ":=", "=", "⟨", "<", "⟩", ">").Replace(text)
}

// maskCommands overwrites each command with the letter c, so that its numbers and brackets are not read as
// parts of the log. Every byte keeps its offset, so an entry found in the mask can be looked up in the text.
func maskCommands(text string) string {
	cover := func(s string) string { return strings.Repeat("c", len(s)) }
	mask := command.ReplaceAllStringFunc(text, cover)
	// Whatever follows a term as its command is covered too, with the spaces: "2 (c)" becomes "2cccc", which is one entry.
	mask = commandAfterTerm.ReplaceAllStringFunc(mask, func(s string) string {
		tail := strings.TrimLeft(s, "0123456789†")
		return strings.TrimSuffix(s, tail) + cover(tail)
	})
	// Brackets enclose either a whole log or one entry. Within one entry, the numbers after a command are its arguments.
	return group.ReplaceAllStringFunc(mask, func(g string) string {
		if listOfEntries.MatchString(g) {
			return " " + g[1:len(g)-1] + " " // Spaces replace the brackets.
		}
		return commandWithArguments.ReplaceAllStringFunc(g, cover)
	})
}

// parseEntry takes the numbers from the mask of an entry, and the command from its text.
func parseEntry(text, mask string) compoundEntry {
	e := compoundEntry{numbers: numbersIn(mask), termSide: notGiven}
	before, _, isNamed := strings.Cut(mask, "†")
	if isNamed {
		e.termSide = len(numbersIn(before)) - 1
	}
	hasCommand := strings.Contains(mask, "c")
	if !hasCommand {
		return e
	}
	var parts []string
	for _, at := range commandPart.FindAllStringIndex(text, -1) {
		start, end := at[0], at[1]
		isTermOrIndex := number.MatchString(mask[start:end]) // The mask covers all other numbers.
		if !isTermOrIndex {
			parts = append(parts, text[start:end])
		}
	}
	e.command = strings.Join(parts, " ")
	return e
}

// numbersIn returns all numbers in a text, in their order.
func numbersIn(text string) (numbers []int) {
	for _, word := range number.FindAllString(text, -1) {
		value, _ := strconv.Atoi(word) // A number that overflows becomes the largest int, and is rejected later.
		numbers = append(numbers, value)
	}
	return numbers
}
