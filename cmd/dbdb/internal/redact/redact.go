// Package redact keeps a misplaced secret out of the error that rejects a flag's value. A service manager would log
// that error at every restart.
package redact

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Error rejects a value that must not be printed.
type Error struct {
	Shown   string // what a message may print in place of the value
	problem string
}

func (e *Error) Error() string { return e.problem }

// Address wraps the Set function of a flag that takes hosts or addresses, so that it rejects credentials.
func Address(set func(string) error) func(string) error {
	return func(value string) error {
		// A password may contain commas, slashes or an @, so only the text after the last @ is safe to show.
		at := strings.LastIndexByte(value, '@')
		if at < 0 {
			return set(value)
		}
		return &Error{Shown: "…" + value[at:], problem: "an address cannot have a user or a password: remove them, and use --token-file to authenticate"}
	}
}

// File wraps the Set function of a flag that takes a file of secrets, so that it calls CheckFileName first.
func File(set func(string) error) func(string) error {
	return func(value string) error {
		if err := CheckFileName(value); err != nil {
			return err
		}
		return set(value)
	}
}

// CheckFileName returns an *Error if value names no file, and looks like a key, a token or a certificate.
// A wrong guess changes only the message, because the file could not have been opened anyway. A token that is very
// short, or that consists of words, passes for a name.
func CheckFileName(value string) error {
	_, err := os.Lstat(value)
	if err == nil || !looksLikeContent(strings.TrimSpace(value)) {
		return nil
	}
	return &Error{Shown: "…", problem: "it needs the name of a file, and no file has this name. The value is not shown, because it looks like a secret"}
}

// These patterns are compiled on each use, so that they do not slow the start of every command.
const (
	// fileSyntax matches a second line, a PEM header, a token's permission or a comment.
	fileSyntax = `[\r\n]|-----BEGIN|\s(read|write):|(^|\s)#`
	// pathStart matches how a path begins. Base64 may begin with a slash too, but hardly ever with a word after it.
	pathStart = `^(\.\.?|~|/[A-Za-z][a-z]{2,})/`
	// extension matches the end of a name such as node.pem or node.p12.
	extension = `\.[a-z][a-z0-9]{1,4}$`
	// readable matches a part of a name that a person has chosen, such as ClusterKey2, TLS, 2025 or k8s.
	readable = `^(([A-Z]?[a-z]{2,})+\d*|[A-Z]{0,11}\d{0,8}|[a-z0-9]{1,4})$`
)

const (
	// minTokenBytes is the shortest text that can be told from a name.
	minTokenBytes = 12
	// maxPartBytes is the longest text between two separators that counts as readable.
	maxPartBytes = 23
)

func looksLikeContent(value string) bool {
	if matches(fileSyntax, value) {
		return true
	}
	if matches(pathStart, value) || isInExistingDirectory(value) {
		return false
	}
	return slices.ContainsFunc(strings.Fields(value), looksLikeToken)
}

// isInExistingDirectory reports whether path names a directory that exists, other than . or /, before its last part.
func isInExistingDirectory(path string) bool {
	dir := filepath.Dir(path)
	_, err := os.Stat(dir)
	return err == nil && dir != "." && dir != "/"
}

// looksLikeToken reports whether a word seems to be random text.
func looksLikeToken(word string) bool {
	// A path may contain a hash, but only base64 has both slashes and capital letters.
	isLowerCasePath := strings.Contains(word, "/") && word == strings.ToLower(word)
	if len(word) < minTokenBytes || isLowerCasePath || matches(extension, word) {
		return false
	}
	isSeparator := func(r rune) bool { return strings.ContainsRune(`/\-_.${}"'`, r) }
	for part := range strings.FieldsFuncSeq(word, isSeparator) {
		if len(part) > maxPartBytes || !matches(readable, part) {
			return true
		}
	}
	return false
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
