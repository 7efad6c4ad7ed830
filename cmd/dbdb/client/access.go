package client

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"dbdb/cmd/dbdb/cli"
)

// SpeaksHTTPS is what a node with HTTPS tells a client without.
const SpeaksHTTPS = "this node speaks HTTPS\n"

// Access is what an HTTP request needs to be answered by a node. It travels with the context: a
// node and the command line make their requests through the same functions.
type Access struct {
	Tokens *Tokens      // nil if nodes ask for none
	https  *http.Client // nil if nodes serve plain HTTP
}

type accessKey struct{}

// In gives the access to all requests with a context.
func (a Access) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, accessKey{}, a)
}

// ask makes a request to a node.
func (a Access) ask(req *http.Request) (*http.Response, error) {
	if a.Tokens != nil {
		req.Header.Set("Authorization", "Bearer "+(*a.Tokens.good.Load())[0])
	}
	if a.https == nil {
		return peerClient.Do(req)
	}
	req.URL.Scheme = "https"
	return a.https.Do(req)
}

// Flags are the flags that a client needs, and a node that joins others.
func (a *Access) Flags() []cli.Flag {
	return []cli.Flag{
		{Name: "token-file", Value: "<file>", Rare: true, Help: "authenticate with the first token in this file (env DBDB_TOKEN_FILE)", Set: a.ReadTokens},
		{Name: "tls-ca", Value: "<file>", Rare: true, Help: "use HTTPS and trust this CA certificate (env DBDB_TLS_CA)", Set: a.Trust},
	}
}

// Trust reads the certificates that nodes must be signed by.
func (a *Access) Trust(path string) error {
	text, err := cli.ReadText(path)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return errors.New("the file has no certificate")
	}
	a.https = newPeerClient(&tls.Config{RootCAs: roots})
	return nil
}

// ReadTokens reads the tokens that nodes accept.
func (a *Access) ReadTokens(path string) error {
	a.Tokens = &Tokens{path: path}
	return a.Tokens.Read()
}

// Tokens are the lines of a file. A node accepts all of them, and the first is sent to others.
type Tokens struct {
	path string
	good atomic.Pointer[[]string]
}

// Read reads the file. After an error, the last good tokens stay.
func (t *Tokens) Read() error {
	text, err := cli.ReadText(t.path)
	if err != nil {
		return err
	}
	found, err := parseTokens(string(text))
	if err == nil {
		t.good.Store(&found)
	}
	return err
}

// parseTokens reads one token a line, and comments. If it took other words for tokens, strangers
// could guess them.
func parseTokens(text string) (found []string, err error) {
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

// Accepts reports whether a token is in the file.
func (t *Tokens) Accepts(token string) bool {
	sum, found := sha256.Sum256([]byte(token)), 0
	for _, good := range *t.good.Load() {
		want := sha256.Sum256([]byte(good))
		found |= subtle.ConstantTimeCompare(sum[:], want[:])
	}
	return found == 1
}
