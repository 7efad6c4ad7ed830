package api

import (
	"slices"
	"strings"
)

// This file decides which keys a token may read and write.

// Permissions describes what a token allows. The zero value allows no access to keys.
type Permissions struct {
	// Full allows everything, including changes of membership and leadership.
	Full bool
	// Read and Write list key prefixes. The prefix "" matches all keys. A token may also read every
	// key that it may write.
	Read, Write []string
}

// CanRead reports whether the token may read this key. If so, the token may also read every key that
// starts with this key.
func (p *Permissions) CanRead(key string) bool { return covers(p.Read, key) || p.CanWrite(key) }

// CanWrite reports whether the token may set, delete and renew this key.
func (p *Permissions) CanWrite(key string) bool { return p.Full || covers(p.Write, key) }

func covers(prefixes []string, key string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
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
