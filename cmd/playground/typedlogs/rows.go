package typedlogs

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file splits the text into rows: the lines that hold a log or indexes. It skips comments and the
// horizontal lines of tables, and takes the remarks out of each row. So the line "S1 (leader): 1 1 2 down" becomes the
// row "S1: 1 1 2", marked as down.

// row is a line that holds a log or indexes.
type row struct {
	text         string // without remarks
	line         int    // counted from 1
	isDown       bool
	isUnderlined bool // whether a horizontal line, such as "-----", follows the row

	// These fields are set only if the logs have compound entries, such as (2, x=3).
	compoundText string // the entries as typed
	entries      []compoundEntry
}

// splitLines splits a text into lines. A text of one line holds all logs, as in "1 2 / 1 3", "1 2; 1 3" or
// "[[1, 2], [1, 3]]", so splitLines splits that text between the logs.
func splitLines(text string) []string {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	isOneLine := !strings.Contains(strings.TrimSpace(text), "\n")
	switch {
	case isOneLine && strings.Contains(text, "/"):
		text = strings.ReplaceAll(text, "/", "\n")
	case isOneLine:
		text = strings.NewReplacer("],", "]\n", ";", "\n").Replace(text)
	}
	return strings.Split(text, "\n")
}

var (
	// horizontalLine matches a line that only separates the rows of a table.
	horizontalLine = regexp.MustCompile(anyOf(
		`^[-+|: ]*---[-+|: ]*$`, // ---|---
		`^[=+ ]*===[=+ ]*$`,     // ===+===
		`^[─-╿ ]+$`,             // ├──┼──┤
	))
	// ignoredLine matches a blank line, a comment such as "# Question 4", a code fence, or a lone bracket.
	ignoredLine = regexp.MustCompile("^(#?$|# |```|[][{}]$)")
	// hashHeader matches "# | 1 | 2", which looks like a comment, but is a row of indexes.
	hashHeader = regexp.MustCompile(`^#( +[|│] +\d+)+$`)
	// numberLabel matches a server's number in parentheses, as in "(1) 2 2". In "(1) (2)", the numbers are terms.
	numberLabel = regexp.MustCompile(`^\((\d)\)\s+([^(\s])`)
)

// findRows makes a row of each line that is not blank, a comment or a horizontal line.
func (p *parser) findRows() {
	for k, line := range p.lines {
		line = strings.TrimFunc(line, isSeparator)
		if horizontalLine.MatchString(line) {
			if len(p.rows) > 0 {
				p.rows[len(p.rows)-1].isUnderlined = true
			}
			continue
		}
		if ignoredLine.MatchString(line) && !hashHeader.MatchString(line) {
			continue
		}
		text := p.removeRemarks(line)
		text = numberLabel.ReplaceAllString(text, "$1: $2") // "(1) 2 2" becomes "1: 2 2", so that the 1 is no term.
		p.rows = append(p.rows, row{text: text, line: k + 1, isDown: downRemark.MatchString(line)})
	}
}

// stateVariable matches a variable of Figure 2 with its value, as in "currentTerm=2, " or "voted for S1".
const stateVariable = `(?:current[ _]?term|voted[ _]?for|commit[ _]?index|last[ _]?applied)[\s:=]+[\w∅-]+[\s,;|│]*`

var (
	// downRemark matches the mark of a crashed server, such as "down" or "(crashed)".
	downRemark = regexp.MustCompile(`(?i) ?\(?\b(down|crashed)\b\)?`)
	// arrowRemark matches an arrow after a log, and the words that follow, as in "1 2 3 <- index".
	arrowRemark = regexp.MustCompile(`([\d)\]|])\s+(<-+|←)\s*\pL.*`)
	// roleRemark matches a role in parentheses, as in "S1 (leader)".
	roleRemark = regexp.MustCompile(`(?i)(\S)\s*\((leader|follower|candidate)\)`)
	// stateRemark matches Figure 2's variables, but only in two places. Elsewhere they may be the commands of entries.
	stateRemark = regexp.MustCompile(`(?i)(\S)` + anyOf(
		`\s+\((?:`+stateVariable+`)+\)`,    // in parentheses of their own
		`[\s,;|│]+(?:`+stateVariable+`)+$`, // at the end of a row
	))
)

// removeRemarks returns a line without its remarks, and records the ignored remarks for a note. Even a role is
// ignored, because all servers begin as followers.
func (p *parser) removeRemarks(line string) string {
	line = p.moveToRemarks(arrowRemark, line)
	line = strings.TrimSpace(downRemark.ReplaceAllString(line, ""))
	line = p.moveToRemarks(roleRemark, line)
	return p.moveToRemarks(stateRemark, line)
}

// moveToRemarks returns a line without the remarks that match a pattern, and adds them to p.remarks. The pattern's
// first group must match the character before the remark, which stays in the line.
func (p *parser) moveToRemarks(pattern *regexp.Regexp, line string) string {
	for _, match := range pattern.FindAllStringSubmatch(line, -1) {
		whole, before := match[0], match[1]
		remark := strings.TrimPrefix(whole, before)
		remark = downRemark.ReplaceAllString(remark, "") // The word "down" is never ignored, even after an arrow.
		if strings.ContainsFunc(remark, unicode.IsLetter) {
			p.remarks = append(p.remarks, remark)
		}
	}
	return pattern.ReplaceAllString(line, "$1")
}

// textWithDownToggled returns the whole text, with the remark "down" added to a line or removed from it.
// Lines count from 1.
func (p *parser) textWithDownToggled(line int) string {
	lines := slices.Clone(p.lines)
	k := line - 1
	if downRemark.MatchString(lines[k]) {
		lines[k] = downRemark.ReplaceAllString(lines[k], "")
	} else {
		lines[k] += " down"
	}
	return strings.Join(lines, "\n")
}
