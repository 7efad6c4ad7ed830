package fastpath

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// simpleRequest consists of slices of what was received.
type simpleRequest struct {
	method             string
	target, host, body []byte
	size               int // of the whole request
}

// passedHeader is one of Server.PassedHeaders in the current request.
type passedHeader struct {
	name    string
	value   []byte
	present bool
}

// ignoredHeaders may be in a simple request. The handler does not see them unless they are
// also in Server.PassedHeaders. A browser's requests are not simple, so that the handler can recognize them.
var ignoredHeaders = []string{"Accept", "Accept-Encoding", "Content-Type", "User-Agent"}

var lineEnd = []byte("\r\n")

// parse reads a simple request: GET without a body or POST with one, HTTP/1.1, printable
// ASCII, a path without escapes, no unusual header, and all of it received. About any other
// request it reports only that it is not simple. It fills in the values of passed.
func parse(data []byte, passed []passedHeader) (r simpleRequest, simple bool) {
	head, rest, ended := bytes.Cut(data, []byte("\r\n\r\n"))
	line, headers, _ := bytes.Cut(head, lineEnd)
	line, http11 := bytes.CutSuffix(line, []byte(" HTTP/1.1"))
	if !ended || !http11 {
		return r, false
	}
	if r.target, simple = bytes.CutPrefix(line, []byte("GET ")); simple {
		r.method = "GET"
	} else if r.target, simple = bytes.CutPrefix(line, []byte("POST ")); simple {
		r.method = "POST"
	}
	length, ok := r.parseHeaders(headers, passed)
	if !simple || !ok || !isPlainTarget(r.target) || length > len(rest) || (length >= 0) != (r.method == "POST") {
		return r, false
	}
	r.body = rest[:max(length, 0)]
	r.size = len(data) - len(rest) + len(r.body)
	return r, true
}

// parseHeaders returns the Content-Length, or -1 if there is none.
func (r *simpleRequest) parseHeaders(lines []byte, passed []passedHeader) (length int, ok bool) {
	length = -1
	for k := range passed {
		passed[k].present = false
	}
	for len(lines) > 0 {
		var line []byte
		line, lines, _ = bytes.Cut(lines, lineEnd)
		name, value, ok := bytes.Cut(line, []byte(":"))
		value = bytes.Trim(value, " ")
		k := slices.IndexFunc(passed, func(h passedHeader) bool { return isNamed(name, h.name) })
		switch {
		case !ok || !isPrintable(line):
			return 0, false
		case isNamed(name, "Host"):
			if r.host != nil || len(value) == 0 || !isPlain(value, ".:-[]") {
				return 0, false
			}
			r.host = value
		case isNamed(name, "Content-Length"):
			n, err := strconv.ParseUint(string(value), 10, 16)
			if length >= 0 || err != nil {
				return 0, false
			}
			length = int(n)
		case isNamed(name, "Connection"):
			if !strings.EqualFold(string(value), "keep-alive") {
				return 0, false
			}
		case k >= 0 && !passed[k].present: // a repeated one is not simple
			passed[k].value, passed[k].present = value, true
		case !isIgnored(name) || isNamed(name, "User-Agent") && bytes.HasPrefix(value, []byte("Mozilla")):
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

// isPlainTarget reports whether net/url would take path and query as they are.
func isPlainTarget(target []byte) bool {
	path, query, _ := bytes.Cut(target, []byte("?"))
	return bytes.HasPrefix(path, []byte("/")) && isPlain(path, "/.-_") && isPrintable(query) && !bytes.ContainsAny(query, " #")
}

// isPlain reports whether text has only letters, digits and the characters of others.
func isPlain(text []byte, others string) bool {
	for _, c := range text {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && strings.IndexByte(others, c) < 0 {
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
