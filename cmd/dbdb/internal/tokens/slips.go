package tokens

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
)

// This file rejects the lines on which a slip would grant access. A heading, or a token that has lost its permissions,
// looks like a full token that stands alone. So only the file's first token may stand alone, and a later full token
// says "full".
//
// The rule cannot protect the first token, so the other checks look for signs that it was not meant to be full.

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
	errAlone   = errors.New("only the file's first token may stand alone")
	errWidened = errors.New("the token was scoped or disabled, but now stands alone as the first, so the node's next start " +
		"would give it full access: write its permissions or the word full after it, or delete the line")
)

// hasTokenForm reports whether a word may be a token. Random text of 16 characters nearly always has a digit, which
// most headings lack. Longer random text, such as base64, may have no digit by chance.
func hasTokenForm(word string) bool {
	fitsWithDigit := len(word) >= 16 && digit.MatchString(word)
	fitsWithLetter := len(word) >= 26 && letter.MatchString(word)
	return alphabet.MatchString(word) && (fitsWithDigit || fitsWithLetter)
}

// rejectSlips invalidates each line that breaks a rule of this file. For limited, see table.limited.
func rejectSlips(lines []line, limited map[[sha256.Size]byte]bool) {
	first := lines[0]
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
		case !l.standsAlone():
			// The line says what its token may do.
		case l.token != first.token:
			l.err = fmt.Errorf("%w, and that is the word on line %d. If either line is a heading, put a # before it. "+
				"Otherwise write read:<prefix>, write:<prefix> or full after this token", errAlone, first.number)
		case commentedPermission.MatchString(l.comment):
			l.err = errCommentedOut
		case limited[hash(l.token)]:
			l.err = errWidened
		}
	}
}
