// Package tokens reads token files and looks up the permissions of a token. Begin with [File].
package tokens

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"os"
	"slices"
	"sync/atomic"

	"dbdb/internal/secretfile"
	"dbdb/kvstore/api"
)

// File is a reloadable token file.
type File struct {
	path    string
	current atomic.Pointer[table]
	initial *table // as Open found it
}

// table holds the enabled tokens of one version of the file.
type table struct {
	// permissions is keyed by hash, so that the time of a lookup reveals nothing about a token.
	permissions      map[[sha256.Size]byte]*api.Permissions
	first, firstFull string
	lines            []line
}

// enabled returns the lines that are in effect.
func (t *table) enabled() []line {
	return slices.DeleteFunc(slices.Clone(t.lines), func(l line) bool { return t.permissions[hash(l.token)] == nil })
}

// Open reads a token file. Any invalid line is an error.
func Open(path string) (*File, error) {
	f := &File{path: path}
	err := f.Read()
	f.initial = f.current.Load()
	return f, err
}

// RegularPath returns the file's path, or "" for a pipe, which cannot be read again.
func (f *File) RegularPath() string {
	if info, err := os.Stat(f.path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	return f.path
}

// First returns the token that a client sends.
func (f *File) First() string { return f.current.Load().first }

// ForNode returns the token that a node sends, which is the first token with full access. If there is no such
// token, it returns the first scoped token, which still lets the node read its peers' status.
func (f *File) ForNode() string {
	t := f.current.Load()
	return cmp.Or(t.firstFull, t.first)
}

// Read reloads the file. After a *LineError, the valid lines are in effect and the other tokens are disabled:
// a typo must not preserve permissions that the edit was meant to remove. Any other error changes nothing.
func (f *File) Read() error {
	text, err := secretfile.ReadText(f.path)
	if err != nil {
		return err
	}
	lines := parse(string(text))
	if len(lines) == 0 {
		return errors.New("the file has no token")
	}
	rejectMisplaced(lines, f.initial)
	if old := f.current.Load(); old != nil && !bytes.HasSuffix(text, []byte("\n")) && isCutOff(lines[len(lines)-1], old.lines) {
		return errors.New("the last line seems to be cut off: if it is complete, end the file with a newline")
	}
	disabled, err := validate(lines)
	t := &table{permissions: map[[sha256.Size]byte]*api.Permissions{}, lines: lines}
	for _, l := range lines {
		if disabled[l.token] {
			continue
		}
		t.permissions[hash(l.token)] = &l.permissions
		t.first = cmp.Or(t.first, l.token)
		if l.permissions.Full {
			t.firstFull = cmp.Or(t.firstFull, l.token)
		}
	}
	f.current.Store(t)
	return err
}

// Permissions returns what a token allows, or nil if it is unknown or disabled.
func (f *File) Permissions(token string) *api.Permissions {
	return f.current.Load().permissions[hash(token)]
}

// Ambiguous returns the line numbers of the full tokens that resemble a permission.
func (f *File) Ambiguous() (numbers []int) {
	for _, l := range f.current.Load().lines {
		if l.err == nil && permissionLike.MatchString(l.token) {
			numbers = append(numbers, l.number)
		}
	}
	return numbers
}

// hash returns the token's SHA-256. It copies the token to a buffer on the stack, because []byte(token) would
// allocate for every request.
func hash(token string) [sha256.Size]byte {
	return sha256.Sum256(append(make([]byte, 0, 128), token...))
}

// Accepts reports whether a token is enabled, whatever its scope. It is part of the exported client.Tokens.
func (f *File) Accepts(token string) bool { return f.Permissions(token) != nil }
