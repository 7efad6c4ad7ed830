package tokens

import (
	"crypto/sha256"
	"slices"
)

// This file notices a scoped token that has lost its permissions in an edit. That only causes a warning, because
// the operator may have meant to give the token full access.

// An Audit follows one File through its reloads. The zero value is ready for use by one goroutine.
type Audit struct {
	lines []line // as of the last review
	// scoped records, by hash, whether each token had limited permissions when it was last seen. It keeps
	// tokens that have left the file, because an edit may span several reloads.
	scoped map[[sha256.Size]byte]bool
}

// Review reports whether the enabled tokens or their permissions have changed since the last call. It also returns
// the numbers of the lines whose token was scoped, and has now become full.
func (a *Audit) Review(f *File) (changed bool, madeFull []int) {
	lines := f.current.Load().enabled()
	if a.scoped == nil {
		a.scoped = map[[sha256.Size]byte]bool{}
	}
	for _, l := range lines {
		if l.permissions.Full && a.scoped[hash(l.token)] {
			madeFull = append(madeFull, l.number)
		}
		a.scoped[hash(l.token)] = !l.permissions.Full
	}
	changed = !slices.EqualFunc(a.lines, lines, func(x, y line) bool { return x.grant() == y.grant() })
	a.lines = lines
	return changed, madeFull
}
