package typedlogs

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// This file holds the helpers for patterns, numbers and separators that the parser's files share.

// anyOf returns a regular expression that matches any of the alternatives, and prefers the earlier ones.
// It lets each alternative of a long pattern have its own line and example.
func anyOf(alternatives ...string) string { return "(?:" + strings.Join(alternatives, "|") + ")" }

var numberPattern = regexp.MustCompile(`\d+`)

// numbersIn returns all numbers in a text, in their order. A number that overflows becomes the largest int.
func numbersIn(text string) []int {
	var numbers []int
	for _, digits := range numberPattern.FindAllString(text, -1) {
		number, _ := strconv.Atoi(digits) // Digits can fail only by overflow.
		numbers = append(numbers, number)
	}
	return numbers
}

// isSeparator reports whether a character only stands between labels and entries.
func isSeparator(r rune) bool {
	const byteOrderMark = '\ufeff'
	return unicode.IsSpace(r) || r == byteOrderMark || strings.ContainsRune(`,;|│"'`, r)
}

func isSeparatorOrBracket(r rune) bool { return isSeparator(r) || strings.ContainsRune("[](){}<>", r) }
