package tokens

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"dbdb/kvstore/api"
)

// This file parses a token file. Each line has a token, followed by what it may do. A scoped token has permissions
// such as "read:config/". A full token may do everything: it has the word "full", or it stands alone. slips.go says
// where a node lets a token stand alone.

// fullWord marks a full token.
const fullWord = "full"

// LineError describes the invalid lines of a file. It quotes none of their words, which may be secrets.
type LineError struct{ problems []string }

func (e *LineError) Error() string {
	const most = 3 // A file that was passed by mistake may have thousands of invalid lines.
	if len(e.problems) > most {
		return fmt.Sprintf("%s; and %d more", strings.Join(e.problems[:most], "; "), len(e.problems)-most)
	}
	return strings.Join(e.problems, "; ")
}

// line is a token with its permissions.
type line struct {
	number      int
	text        string // without its comment, and with single spaces
	token       string
	comment     string // from its # on, and with single spaces
	permissions api.Permissions
	err         error
}

// standsAlone reports whether the line has no word but its token.
func (l line) standsAlone() bool { return l.text == l.token }

// parse returns the lines that are not blank or comments.
func parse(text string) (lines []line) {
	for k, text := range strings.Split(text, "\n") {
		words := strings.Fields(text)
		comment := ""
		if at := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); at >= 0 {
			comment = strings.Join(words[at:], " ")
			words = words[:at]
		}
		if len(words) == 0 {
			continue
		}
		l := line{number: k + 1, text: strings.Join(words, " "), token: words[0], comment: comment}
		l.permissions, l.err = parsePermissions(words[1:])
		lines = append(lines, l)
	}
	return lines
}

// parsePermissions sorts the prefixes, so that equal permissions have the same Scope.
func parsePermissions(words []string) (p api.Permissions, err error) {
	if len(words) == 0 || slices.Equal(words, []string{fullWord}) {
		return api.Permissions{Full: true}, nil
	}
	for k, word := range words {
		action, prefix, _ := strings.Cut(word, ":")
		problem := ""
		switch {
		case word == fullWord:
			problem = "is full, which must be the only word after its token: write comments after a #"
		case action != "read" && action != "write":
			problem = "is not read:<prefix>, write:<prefix> or full: write one token per line, and comments after a #"
		case prefix == "": // A script may have expanded an unset variable.
			problem = "has an empty prefix: write " + action + ":* for all keys"
		case prefix != "*" && strings.HasSuffix(prefix, "*"):
			problem = "ends with *, but a prefix is not a pattern: remove the *"
		case strings.ContainsAny(prefix[:1], `"'`) || strings.HasSuffix(prefix, ","):
			problem = "has quotes or a trailing comma: separate permissions with spaces only"
		case !utf8.ValidString(prefix):
			problem = "is not UTF-8: save the file as UTF-8"
		case action == "read":
			p.Read = append(p.Read, strings.TrimSuffix(prefix, "*"))
		default:
			p.Write = append(p.Write, strings.TrimSuffix(prefix, "*"))
		}
		if problem != "" {
			return api.Permissions{}, fmt.Errorf("word %d %s", k+2, problem)
		}
	}
	slices.Sort(p.Read)
	slices.Sort(p.Write)
	return p, nil
}

// isCutOff reports whether l looks like a truncated copy of a scoped line in previous, and grants more than
// that line did. Truncation can shorten a key prefix, or remove all permissions and so grant full access.
func isCutOff(l line, previous []line) (cut bool) {
	for _, old := range previous {
		if rest, found := strings.CutPrefix(old.text, l.text); found && rest == "" {
			return false
		} else if found && !old.permissions.Full {
			cut = cut || l.permissions.Full || l.err == nil && rest[0] != ' '
		}
	}
	return cut
}

// validate returns the tokens that have a malformed line, or lines with different permissions.
func validate(lines []line) (disabled map[string]bool, err error) {
	var problems []string
	disabled, previous := map[string]bool{}, map[string]line{}
	for _, l := range lines {
		if other, seen := previous[l.token]; seen && l.err == nil && other.err == nil && other.permissions.Scope() != l.permissions.Scope() {
			l.err = fmt.Errorf("line %d has the same token with other permissions", other.number)
		}
		previous[l.token] = l
		if l.err != nil {
			disabled[l.token] = true
			problems = append(problems, fmt.Sprintf("line %d: %v", l.number, l.err))
		}
	}
	if problems != nil {
		err = &LineError{problems}
	}
	return disabled, err
}
