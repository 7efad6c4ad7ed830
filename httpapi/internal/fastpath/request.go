package fastpath

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// This file parses simple requests. It never rejects a request: whatever it does not recognize is not
// simple, and net/http decides what to do with it. Read it after conn.go.

// simpleRequest is a parsed request. Its slices point into the connection's buffer.
type simpleRequest struct {
	method             string
	target, host, body []byte
	size               int // the length of the whole request, in bytes
}

// passedHeader holds the current request's value for one of Server.PassedHeaders.
type passedHeader struct {
	name    string
	value   []byte
	present bool
}

// ignoredHeaders may appear in a simple request, but the handler does not see them unless they are also
// in Server.PassedHeaders.
var ignoredHeaders = []string{"Accept", "Accept-Encoding", "Content-Type", "User-Agent"}

var lineEnd = []byte("\r\n")

// noContentLength is the length that parseHeaders returns for a request without a Content-Length.
const noContentLength = -1

// parse parses the request at the start of data, and fills passed with the values of
// Server.PassedHeaders. The request is simple if all of these conditions hold:
//
//   - It uses HTTP/1.1, and data contains all of it.
//   - It is a GET without a Content-Length, or a POST with one.
//   - Its path needs no unescaping (see isPlainTarget).
//   - The fast path knows all its headers (see parseHeaders).
func parse(data []byte, passed []passedHeader) (r simpleRequest, isSimple bool) {
	head, rest, hasWholeHead := bytes.Cut(data, []byte("\r\n\r\n"))
	line, headers, _ := bytes.Cut(head, lineEnd)
	line, isHTTP11 := bytes.CutSuffix(line, []byte(" HTTP/1.1"))
	if !hasWholeHead || !isHTTP11 {
		return r, false
	}
	method, target, _ := bytes.Cut(line, []byte(" "))
	switch string(method) {
	case http.MethodGet:
		r.method = http.MethodGet // unlike string(method), a constant needs no allocation
	case http.MethodPost:
		r.method = http.MethodPost
	default:
		return r, false
	}
	if !isPlainTarget(target) {
		return r, false
	}
	r.target = target

	length, ok := r.parseHeaders(headers, passed)
	hasBody := length != noContentLength
	needsBody := r.method == http.MethodPost
	if !ok || hasBody != needsBody || length > len(rest) {
		return r, false
	}
	if hasBody {
		r.body = rest[:length]
	}
	r.size = len(data) - len(rest) + len(r.body)
	return r, true
}

// parseHeaders stores the Host header in r, fills passed with the values of Server.PassedHeaders, and
// returns the Content-Length. ok is false if Host is missing, or if any header keeps the request from
// being simple.
func (r *simpleRequest) parseHeaders(lines []byte, passed []passedHeader) (length int, ok bool) {
	length = noContentLength
	for k := range passed {
		passed[k].present = false
	}
	for len(lines) > 0 {
		var line []byte
		line, lines, _ = bytes.Cut(lines, lineEnd)
		name, value, hasColon := bytes.Cut(line, []byte(":"))
		value = bytes.Trim(value, " ")
		k := slices.IndexFunc(passed, func(h passedHeader) bool { return isNamed(name, h.name) })
		switch {
		case !hasColon || !isPrintable(line):
			return 0, false
		case isNamed(name, "Host"):
			if r.host != nil || len(value) == 0 || !isPlain(value, ".:-[]") {
				return 0, false
			}
			r.host = value
		case isNamed(name, "Content-Length"):
			n, err := strconv.ParseUint(string(value), 10, 16)
			if length != noContentLength || err != nil {
				return 0, false
			}
			length = int(n)
		case isNamed(name, "Connection"):
			if !strings.EqualFold(string(value), "keep-alive") {
				return 0, false
			}
		case k >= 0 && !passed[k].present:
			passed[k].value = value
			passed[k].present = true
		case !isIgnored(name):
			// The header is unknown, or it is one of Server.PassedHeaders and appears twice.
			return 0, false
		case isNamed(name, "User-Agent") && bytes.HasPrefix(value, []byte("Mozilla")):
			// The request comes from a browser, so it goes to net/http. The handler's security checks
			// for browsers need headers that the fast path does not pass on.
			return 0, false
		}
	}
	return length, r.host != nil
}

func isIgnored(name []byte) bool {
	return slices.ContainsFunc(ignoredHeaders, func(header string) bool { return isNamed(name, header) })
}

func isNamed(name []byte, header string) bool {
	return len(name) == len(header) && strings.EqualFold(string(name), header)
}

// isPlainTarget reports whether a request's target can be split into its path and its query without any
// decoding, with the same result as net/url would give.
func isPlainTarget(target []byte) bool {
	path, query, _ := bytes.Cut(target, []byte("?"))
	isPlainPath := bytes.HasPrefix(path, []byte("/")) && isPlain(path, "/.-_")
	isPlainQuery := isPrintable(query) && !bytes.ContainsAny(query, " #")
	return isPlainPath && isPlainQuery
}

// isPlain reports whether text contains only ASCII letters, digits and the given punctuation.
func isPlain(text []byte, punctuation string) bool {
	for _, c := range text {
		isLetter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		isDigit := '0' <= c && c <= '9'
		if !isLetter && !isDigit && strings.IndexByte(punctuation, c) < 0 {
			return false
		}
	}
	return true
}

func isPrintable(text []byte) bool {
	for _, c := range text {
		if c < ' ' || c > '~' {
			return false
		}
	}
	return true
}
