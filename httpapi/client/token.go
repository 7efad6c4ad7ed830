package client

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"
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
		return "", fmt.Errorf("token file %s is not a regular file", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(strings.NewReplacer("\ufeff", "", "\r", "\n").Replace(string(text))) {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0][0] == '#':
		case strings.ContainsFunc(line, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }):
			return "", fmt.Errorf("token file %s is not plain text: save it as UTF-8", path)
		case len(words) > 1 && words[1][0] != '#' && !strings.HasPrefix(words[1], "read:") && !strings.HasPrefix(words[1], "write:"):
			return "", fmt.Errorf("token file %s has several words on a line: only permissions, or a comment after a #, may follow the token", path)
		default:
			return words[0], nil
		}
	}
	return "", fmt.Errorf("token file %s has no token", path)
}
