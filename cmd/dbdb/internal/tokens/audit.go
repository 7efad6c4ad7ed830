package tokens

import (
	"crypto/sha256"
	"regexp"
	"slices"

	"dbdb/rpc"
)

// This file finds lines that are valid, but probably grant more than their author meant to. They only cause
// warnings, because a file that works must keep working.

const (
	madeFull = "a scoped token of --token-file now has full access: " +
		"if that is a mistake, put its permissions back on its line"
	commentedOut = "a token of --token-file has full access, because its permissions follow a #: " +
		"if that is a mistake, replace the # with a space"
	guessable = "a token of --token-file looks easy to guess: " +
		`if it is a heading, put a # before it, and otherwise replace it with one from "dbdb key"`
)

// A Warning describes a suspicious line without quoting it.
type Warning struct {
	Line int
	Text string
}

// An Audit follows one File through its reloads. The zero value is ready for use by one goroutine.
type Audit struct {
	lines []line // as of the last review
	// scoped records, by hash, whether each token had limited permissions when it was last seen. It keeps
	// tokens that have left the file, because an edit may span several reloads.
	scoped map[[sha256.Size]byte]bool
}

// Review reports whether the enabled tokens or their permissions have changed since the last call. It warns
// about new and changed lines only, so that a repeated warning does not hide a new one.
func (a *Audit) Review(f *File) (changed bool, warnings []Warning) {
	lines := f.current.Load().enabled()
	if a.scoped == nil {
		a.scoped = map[[sha256.Size]byte]bool{}
	}
	reviewed := map[grant]bool{}
	for _, l := range a.lines {
		reviewed[l.grant()] = true
	}
	for _, l := range lines {
		if reviewed[l.grant()] {
			continue
		}
		for _, text := range a.suspicions(l) {
			warnings = append(warnings, Warning{l.number, text})
		}
		a.scoped[hash(l.token)] = !l.permissions.Full
	}
	changed = !slices.EqualFunc(a.lines, lines, func(x, y line) bool { return x.grant() == y.grant() })
	a.lines = lines
	return changed, warnings
}

func (a *Audit) suspicions(l line) (texts []string) {
	switch {
	case l.permissions.Full && a.scoped[hash(l.token)]:
		texts = append(texts, madeFull)
	case l.permissions.Full && l.hidesPermissions:
		texts = append(texts, commentedOut)
	}
	if isGuessable(l.token) {
		texts = append(texts, guessable)
	}
	return texts
}

// classChange matches where a digit meets a letter, or a capital follows a small letter. That happens all the
// time in random text, and rarely in words.
var classChange = regexp.MustCompile(`[0-9][a-zA-Z]|[a-zA-Z][0-9]|[a-z][A-Z]`)

// isGuessable reports whether token looks like a short password, a heading, a row of dashes or a placeholder.
// Other tokens may still be weak.
func isGuessable(token string) bool {
	const minLength, minClassChanges = 16, 3
	if rpc.IsSecret(token) {
		return false
	}
	return len(token) < minLength || len(classChange.FindAllString(token, minClassChanges)) < minClassChanges
}
