package client

import (
	"errors"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"dbdb/rpc/secretfile"
)

// This file supplies the token, and rereads a token file so that tokens can be rotated.

// tokenSource holds a fixed token, or the first token of a file. It rereads the file at most once a second.
type tokenSource struct {
	path string

	mu    sync.Mutex
	token string
	read  time.Time
}

// get returns the last valid token even after an error, because the file may be in the middle of an update.
func (s *tokenSource) get() (token string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path != "" && age(s.read) >= time.Second {
		s.read = time.Now()
		if token, err = readToken(s.path); err == nil {
			s.token = token
		}
	}
	return s.token, err
}

func readToken(path string) (string, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // a pipe cannot be read again
		return "", errors.New("it is not a regular file")
	}
	text, err := secretfile.ReadText(path)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(text) {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0][0] == '#':
		case strings.ContainsFunc(words[0], unicode.IsControl): // The token would corrupt a request's header.
			return "", errors.New("the token has a control character")
		case len(words) > 1 && !mayFollowToken(words[1]):
			return "", errors.New("the file has several words on a line: only permissions, the word full, or a comment after a #, may follow the token")
		default:
			return words[0], nil
		}
	}
	return "", errors.New("the file has no token")
}

// mayFollowToken reports whether a word may be the second on a line of a node's token file.
func mayFollowToken(word string) bool {
	return word == "full" || word[0] == '#' || strings.HasPrefix(word, "read:") || strings.HasPrefix(word, "write:")
}
