// Package tokens reads token files and authenticates requests against them.
package tokens

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"dbdb/cmd/dbdb/cli"
)

// File is a reloadable token file.
type File struct {
	path  string
	valid atomic.Pointer[[]string]
}

// Open reads a token file.
func Open(path string) (*File, error) {
	f := &File{path: path}
	return f, f.Read()
}

// RegularPath returns the file's path, or "" for a pipe, which cannot be read again.
func (f *File) RegularPath() string {
	if info, err := os.Stat(f.path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	return f.path
}

// First returns the token to send.
func (f *File) First() string { return (*f.valid.Load())[0] }

// Read reloads the file. After an error, the last valid tokens stay in use.
func (f *File) Read() error {
	text, err := cli.ReadText(f.path)
	if err != nil {
		return err
	}
	found, err := parse(string(text))
	if err == nil {
		f.valid.Store(&found)
	}
	return err
}

// parse rejects several words on a line: a label mistaken for a token could be guessed.
func parse(text string) (found []string, err error) {
	n := 0
	for line := range strings.Lines(text) {
		n++
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); comment >= 0 {
			words = words[:comment]
		}
		if len(words) > 1 {
			return nil, fmt.Errorf("line %d has %d words: write one token per line, and comments after a #", n, len(words))
		}
		found = append(found, words...)
	}
	if len(found) == 0 {
		return nil, errors.New("the file has no token")
	}
	return found, nil
}

// Accepts reports, in constant time, whether token is in the file.
func (f *File) Accepts(token string) bool {
	sum, found := sha256.Sum256([]byte(token)), 0
	for _, valid := range *f.valid.Load() {
		want := sha256.Sum256([]byte(valid))
		found |= subtle.ConstantTimeCompare(sum[:], want[:])
	}
	return found == 1
}
