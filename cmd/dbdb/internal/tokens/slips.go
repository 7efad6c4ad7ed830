package tokens

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
)

// This file rejects the lines on which a slip would grant access. A word alone on its line is a full token, so
// without these rules a heading such as "[apps]" would be a password that anyone can guess.
//
// The package's preinstall script repeats the rules for a start, because it runs before the new binary is unpacked.

var (
	// alphabet is the syntax of a bearer token in RFC 6750, §2.1.
	alphabet = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`)
	digit    = regexp.MustCompile(`[0-9]`)
	letter   = regexp.MustCompile(`[A-Za-z]`)
	// leadingPermission matches "read:a/", also within quotes or after a dash.
	leadingPermission = regexp.MustCompile(`(?i)^\W*(read|write):`)
	// commentedPermission matches "#read:a/" and "# app read:a/", but not prose such as "# read: the wiki".
	commentedPermission = regexp.MustCompile(`(?i)[#\s](read|write):\S`)
)

var (
	errForm = errors.New(`the first word is not a token: put a # before a heading, and generate tokens with "dbdb key". ` +
		"A token consists of letters, digits and -._~+/ with any = at its end, " +
		"and has at least 16 characters with a digit, or 26 with a letter")
	errMisplaced    = errors.New("write the token first, then a space, then its permissions on the same line")
	errCommentedOut = errors.New("all permissions are commented out, which would give the token full access: " +
		"remove the #, or the comment, or the whole line")
	errWidened = errors.New("the token has lost all its permissions, so the node's next start would give it full access: " +
		"put them back, or delete the line. For full access, generate a new token")
)

// hasTokenForm reports whether a word may be a token. Random text of 16 characters nearly always has a digit, which
// most headings lack. Longer random text, such as base64, may have no digit by chance.
func hasTokenForm(word string) bool {
	fitsWithDigit := len(word) >= 16 && digit.MatchString(word)
	fitsWithLetter := len(word) >= 26 && letter.MatchString(word)
	return alphabet.MatchString(word) && (fitsWithDigit || fitsWithLetter)
}

// rejectSlips invalidates each line that breaks a rule of this file. wasScoped has the hashes of the scoped tokens of
// earlier versions.
func rejectSlips(lines []line, wasScoped map[[sha256.Size]byte]bool) {
	for k := range lines {
		l := &lines[k]
		switch {
		case leadingPermission.MatchString(l.text) && k > 0:
			// The permission may have wrapped from the line above. Disable that line's token, which could
			// otherwise be left with full access.
			above := lines[k-1]
			l.token = above.token
			l.err = fmt.Errorf("%w (this may belong to the token of line %d)", errMisplaced, above.number)
		case !hasTokenForm(l.token):
			l.err = errForm
		case l.permissions.Full && commentedPermission.MatchString(l.comment):
			l.err = errCommentedOut
		case l.permissions.Full && wasScoped[hash(l.token)]:
			l.err = errWidened
		}
	}
}
