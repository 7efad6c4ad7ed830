package typedlogs

import (
	"regexp"
	"strings"
)

// This file hides the commands in a row of compound entries, so that compound.go does not take their numbers and
// brackets for parts of the log. A row changes like this:
//
//	as typed            (T1, x←3) (T2, y←4)
//	after normalize     (1†, x=3) (2†, y=4)
//	after maskCommands  (1†, ccc) (2†, ccc)
//
// The last line is the row's mask. Its only numbers are terms and indexes.

// The patterns in this file spell out these two marks.
const (
	termMark    = "†" // follows a number that the student has named as a term
	commandMark = "c" // covers each byte of a command
)

var (
	// namedTerm matches a number that is named as a term, as in "T2" or "term: 2".
	namedTerm = regexp.MustCompile(`(?i)"?\b(?:term"?\s*[:=]?\s*|t)(\d+)\b`)
	// namedIndex matches a number that is named as an index, as in "index: 5" or "idx=5".
	namedIndex = regexp.MustCompile(`(?i)"?\b(?:index|idx)"?\s*[:=]?\s*(\d+)`)
)

// normalize removes the words for term and index, so that they are not taken for commands, and marks each named term.
// It also gives assignments and angle brackets one spelling each.
func normalize(text string) string {
	text = namedTerm.ReplaceAllString(text, "$1"+termMark)
	text = namedIndex.ReplaceAllString(text, "$1")
	text = strings.NewReplacer("←", "=", "<-", "=", ":=", "=").Replace(text)
	return strings.NewReplacer("⟨", "<", "⟩", ">").Replace(text)
}

// wordCommand matches a command that begins with a word. Quotes around the command are a part of the match.
var wordCommand = regexp.MustCompile(`"?\pL[\w-]*` + anyOf(
	`\([^()]*\)`, // put(x,3)
	`"?\s*(?:←|<-|:=|=|:)\s*(?:"[^"]*"|-?\w+)`, // x=3, or cmd: "add"
	``, // add
) + `"?`)

// These patterns apply to a text in which the matches of wordCommand are covered.
var (
	// termAndCommand matches the end of a term and the command after it, as in "2 c" or "2 (c)".
	termAndCommand = regexp.MustCompile(`[\d†](?:\s*\(c[ c\d]*\)|(?:\s+c+)+)`)
	// innermostBrackets matches brackets with their content, such as "(1, 2)" in "[(1, 2)]".
	innermostBrackets = regexp.MustCompile(`[(<{[][^()<>{}[\]]*[)>}\]]`)
	// signOfWholeLog tells brackets around a log, such as "[1.1, 1.2]" or "[1†, 2†]", from the single entry "(1, 2)".
	signOfWholeLog = regexp.MustCompile(`\d†?[.:@/c]|†.*†`)
	// commandWithArguments matches a command with the numbers after it, such as "ccc c 5" for "set x 5".
	commandWithArguments = regexp.MustCompile(`c[ c\d]*`)
)

// maskCommands returns the mask of a normalized text. Every byte keeps its offset, so an entry that is found in the
// mask can be looked up in the text.
func maskCommands(text string) string {
	mask := wordCommand.ReplaceAllStringFunc(text, cover)
	mask = termAndCommand.ReplaceAllStringFunc(mask, joinCommandToTerm)
	return innermostBrackets.ReplaceAllStringFunc(mask, maskBrackets)
}

func cover(command string) string { return strings.Repeat(commandMark, len(command)) }

// joinCommandToTerm covers everything after a term, including the spaces. So "2 (c)" becomes the one word "2cccc".
func joinCommandToTerm(match string) string {
	command := strings.TrimLeft(match, "0123456789"+termMark)
	term := strings.TrimSuffix(match, command)
	return term + cover(command)
}

// maskBrackets masks a pair of brackets with its content. Brackets around a whole log become spaces, so that the log
// does not look like one entry. Within one entry, the numbers after a command are its arguments, and are covered too.
func maskBrackets(bracketed string) string {
	if signOfWholeLog.MatchString(bracketed) {
		content := bracketed[1 : len(bracketed)-1]
		return " " + content + " "
	}
	return commandWithArguments.ReplaceAllStringFunc(bracketed, cover)
}
