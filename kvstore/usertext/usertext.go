// Package usertext prepares users' text, such as keys, values, file names and addresses, for a message or a terminal.
// The text must stay text: it may not control the terminal, run in a shell, or reveal a password.
//
// This package is dbdb's own, and promises nothing to other programs.
package usertext

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape replaces each control character with an escape sequence such as \n or \x1b, and each byte that is not UTF-8.
// A line of JSON keeps its meaning, because JSON has no raw character below U+0020, and understands \u.
func Escape(text string) string {
	var escaped strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		character := text[:size]
		text = text[size:]

		isInvalid := r == utf8.RuneError && size == 1
		switch {
		case r < ' ' || isInvalid:
			escaped.WriteString(strings.Trim(strconv.Quote(character), `"`))
		case unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control): // These also break or reorder a line.
			fmt.Fprintf(&escaped, `\u%04x`, r)
		default:
			escaped.WriteString(character)
		}
	}
	return escaped.String()
}

// Shorten truncates a client's input, so that an error message can quote it.
func Shorten(s string) string {
	const maxBytes = 64
	if len(s) <= maxBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxBytes], "") + "…"
}

// ShellQuote returns text as one argument of a command that a message suggests. A plain word stays as it is.
func ShellQuote(text string) string {
	isPlain := !strings.ContainsFunc(text, isSpecialInShell) && !strings.HasPrefix(text, "=") // zsh expands =name.
	if text != "" && isPlain {
		return text
	}
	if Escape(text) == text {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	// A message cannot hold a control character, and only $'…' understands escape sequences.
	return "$'" + Escape(strings.NewReplacer(`\`, `\\`, "'", `\x27`).Replace(text)) + "'"
}

func isSpecialInShell(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:@%+=,", r)
}

// RedactAddress replaces an address's credentials, query and fragment with an ellipsis. It accepts malformed
// addresses, because those are what errors repeat.
func RedactAddress(address string) string {
	// A password may contain any character, and a query may contain an @. So only the text after the last @, and
	// before the first ? or #, is safe to show.
	at := strings.LastIndexByte(address, '@')
	query := strings.IndexAny(address, "?#")
	if query >= 0 && query < at {
		return "…"
	}
	if query >= 0 {
		address = address[:query+1] + "…"
	}
	if at >= 0 {
		address = "…" + address[at:]
	}
	return address
}
