package api

import (
	"slices"
	"strings"
)

// Permissions is what a token allows. The zero value allows no access to keys.
type Permissions struct {
	// Full allows everything, including changes of membership and leadership.
	Full bool
	// Read and Write are key prefixes; "" matches all keys. Write implies read.
	Read, Write []string
}

// CanRead reports whether the token may read this key, and therefore all keys with it as a prefix.
func (p *Permissions) CanRead(key string) bool { return covers(p.Read, key) || p.CanWrite(key) }

// CanWrite reports whether the token may set, delete and renew this key.
func (p *Permissions) CanWrite(key string) bool { return p.Full || covers(p.Write, key) }

func covers(prefixes []string, key string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Scope returns the prefixes in the syntax of a token file. It is empty for a full token.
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
