package api

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file decides which keys a token may read and write.
//
// The permission read:user/1 must not reveal the key user/10. So a permission whose prefix ends in a
// letter or a digit covers only that key, and the keys under its slash, such as user/1/name. Any other
// permission, such as read:user/ or read:user-, covers all keys that begin with its prefix.

// Permissions describes what a token allows. The zero value allows no access to keys.
type Permissions struct {
	// Full allows everything, including changes of membership and leadership.
	Full bool
	// Read and Write list key prefixes. The prefix "" matches all keys. A token may also read every
	// key that it may write.
	Read, Write []string
}

// CanRead reports whether the token may read this key.
func (p *Permissions) CanRead(key string) bool { return coversKey(p.Read, key) || p.CanWrite(key) }

// CanWrite reports whether the token may set, delete and renew this key.
func (p *Permissions) CanWrite(key string) bool { return p.Full || coversKey(p.Write, key) }

// CanReadAll reports whether the token may read every key that begins with prefix.
func (p *Permissions) CanReadAll(prefix string) bool {
	return coversAll(p.Read, prefix) || p.CanWriteAll(prefix)
}

// CanWriteAll reports whether the token may write every key that begins with prefix.
func (p *Permissions) CanWriteAll(prefix string) bool { return p.Full || coversAll(p.Write, prefix) }

func coversKey(granted []string, key string) bool {
	return slices.Contains(granted, key) || coversAll(granted, key)
}

func coversAll(granted []string, prefix string) bool {
	return slices.ContainsFunc(granted, func(own string) bool {
		rest, found := strings.CutPrefix(prefix, own)
		return found && (!endsInWord(own) || strings.HasPrefix(rest, "/"))
	})
}

// endsInWord reports whether a prefix ends in a letter or a digit. A combining mark, such as an accent,
// counts as part of the character before it.
func endsInWord(prefix string) bool {
	last, _ := utf8.DecodeLastRuneInString(strings.TrimRightFunc(prefix, unicode.IsMark))
	return unicode.IsLetter(last) || unicode.IsDigit(last)
}

// ScannablePrefix returns the shortest prefix that a permission for the prefix granted allows to scan.
// That is user/1/ for user/1, and user/ for user/.
func ScannablePrefix(granted string) string {
	if endsInWord(granted) {
		return granted + "/"
	}
	return granted
}

// CoveringPrefix returns the longest prefix whose permission covers every key that begins with prefix.
// That is user/ for both user/1 and user/.
func CoveringPrefix(prefix string) string {
	for endsInWord(prefix) {
		prefix = strings.TrimRightFunc(prefix, unicode.IsMark)
		_, size := utf8.DecodeLastRuneInString(prefix)
		prefix = prefix[:len(prefix)-size]
	}
	return prefix
}

// Scope formats the Read and Write prefixes in the syntax of a token file. A token with full access
// has no prefixes, so its scope is empty.
func (p *Permissions) Scope() string {
	var words []string
	for _, prefix := range p.Read {
		words = append(words, Permission("read", prefix))
	}
	for _, prefix := range p.Write {
		words = append(words, Permission("write", prefix))
	}
	return strings.Join(words, " ")
}

// Permission formats one permission in the syntax of a token file.
func Permission(action, prefix string) string {
	if prefix == "" {
		prefix = "*"
	}
	return action + ":" + prefix
}
