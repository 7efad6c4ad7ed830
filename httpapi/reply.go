package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"unicode/utf8"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// Header values that handlers share, and must not change.
var (
	jsonType    = []string{"application/json"}
	problemType = []string{"application/problem+json"}
	textType    = []string{"text/plain; charset=utf-8"}
	noStore     = []string{"no-store"}
	noLength    = []string{"0"}
	noSniff     = []string{"nosniff"}
	// challenges has Basic first, for clients that read only one line of the header.
	challenges = []string{`Basic realm="dbdb"`, `Bearer realm="dbdb"`}
)

// reply sends an answer with a body.
func reply(w http.ResponseWriter, status int, contentType []string, body []byte) {
	replyHead(w, status, contentType, len(body))
	_, _ = w.Write(body)
}

// replyHead starts an answer with a body. No cache may keep it.
func replyHead(w http.ResponseWriter, status int, contentType []string, length int) {
	h := w.Header()
	h["Content-Type"], h["Cache-Control"], h["X-Content-Type-Options"] = contentType, noStore, noSniff
	h["Content-Length"] = []string{strconv.Itoa(length)}
	w.WriteHeader(status)
}

// appendJSONString writes s like encoding/json without HTML escaping, so that curl shows
// "<" as "<".
func appendJSONString(buf []byte, s string) []byte {
	return append(appendJSONText(append(buf, '"'), s), '"')
}

// appendJSONText is appendJSONString without the quotes.
func appendJSONText(buf []byte, s string) []byte {
	if isPlain(s) {
		return append(buf, s...)
	}
	out := bytes.NewBuffer(buf)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // every string can be encoded
	quoted := out.Bytes()[len(buf):]
	return append(out.Bytes()[:len(buf)], quoted[1:len(quoted)-2]...)
}

// isPlain reports whether a text has no character that JSON might escape.
func isPlain(s string) bool {
	for k := range len(s) {
		if c := s[k]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// explain returns what an error means to a client.
func (s *Server) explain(err error) *api.Problem {
	switch {
	case errors.Is(err, kvstore.ErrEmptyKey):
		return api.MissingKey.Because("the key is missing or empty")
	case errors.Is(err, kvstore.ErrKeyTooLarge):
		return api.KeyTooLarge.Because("the key is larger than %d bytes", kvstore.MaxKeyBytes)
	case errors.Is(err, kvstore.ErrValueTooLarge):
		return api.ValueTooLarge.Because("the value is larger than %d bytes", kvstore.MaxValueBytes)
	case errors.Is(err, kvstore.ErrKeyTwice):
		return api.DuplicateKey.Because("%v", err)
	case errors.Is(err, kvstore.ErrListTooLarge):
		return api.ListTooLarge.Because("the transaction exceeds %d bytes, counting keys, values and %d bytes per operation", kvstore.MaxListBytes, kvstore.OperationBytes)
	}
	return s.cluster.Explain(err)
}

// fail answers a request with its error.
func (s *Server) fail(w http.ResponseWriter, err error) {
	p := s.explain(err)
	if p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	if p.Status == http.StatusUnauthorized {
		w.Header()["Www-Authenticate"] = challenges
	}
	s.logErrorResponse(p)
	reply(w, p.Status, problemType, cluster.JSON(p))
}
