package httpapi

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/usertext"
)

// This file reads a request's query and its body.

// choices lists the allowed values of the parameters that have a fixed set of them. The first value is
// the default.
var choices = map[string][]string{
	"consistency": {"linearizable", "stale"},
	"redirect":    {"0", "1"},
	"values":      {"true", "false"},
	"wait":        {"false", "true"},
	"watch":       {"false", "true"},
}

// parseQuery returns the parameters of a query. It rejects a parameter that is malformed, repeated or
// not among the known names. It replaces URL.Query, which silently drops what it cannot parse, and so
// could give a client the value of the wrong key.
func parseQuery(raw string, known ...string) (map[string]string, error) {
	if raw == "" {
		return nil, nil
	}
	params := make(map[string]string, len(known))
	for pair := range strings.SplitSeq(raw, "&") {
		if pair == "" {
			continue
		}
		name, value, err := decodePair(pair)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(known, name) {
			return nil, api.InvalidQuery.Because("unknown query parameter %q", usertext.Shorten(name))
		}
		if _, twice := params[name]; twice {
			return nil, api.InvalidQuery.Because("duplicate query parameter %q", name)
		}
		params[name] = value
	}
	for _, name := range known {
		value, given := params[name]
		allowed := choices[name]
		if given && allowed != nil && !slices.Contains(allowed, value) {
			return nil, api.InvalidQuery.Because("%s=%s: use %s", name, usertext.Shorten(value), strings.Join(allowed, " or "))
		}
	}
	return params, nil
}

// requireNoQuery rejects a request that has query parameters.
func requireNoQuery(r *http.Request) error {
	_, err := parseQuery(r.URL.RawQuery)
	return err
}

// decodePair decodes one name=value pair of a query.
func decodePair(pair string) (name, value string, err error) {
	rawName, rawValue, _ := strings.Cut(pair, "=")
	name, nameErr := url.QueryUnescape(rawName)
	value, valueErr := url.QueryUnescape(rawValue)
	if nameErr != nil || valueErr != nil {
		return "", "", api.InvalidQuery.Because("the query has a malformed %% escape")
	}
	if !utf8.ValidString(name) || !utf8.ValidString(value) {
		return "", "", api.InvalidUTF8.Because("the query is not valid UTF-8")
	}
	return name, value, nil
}

// readBody reads the whole body of a request. Its buffer grows only as bytes arrive, so a client cannot
// make the node allocate memory merely by claiming a large Content-Length.
func readBody(w http.ResponseWriter, r *http.Request) (body []byte, err error) {
	if enc := r.Header.Get("Content-Encoding"); enc != "" && enc != "identity" {
		return nil, api.EncodedBody.Because("Content-Encoding is not supported: send the body unencoded")
	}
	if r.Header.Get("Content-Range") != "" {
		// A resumed upload (curl -C) sends only the end of a file, which would replace the whole value.
		return nil, api.PartialBody.Because("send the whole body, without Content-Range")
	}
	if r.ContentLength > api.MaxBodyBytes {
		err = &http.MaxBytesError{}
	} else {
		body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, api.MaxBodyBytes))
	}
	if err == nil {
		return body, nil
	}
	w.Header().Set("Connection", "close") // the rest of the body will not be read
	var tooLarge *http.MaxBytesError
	var rejection *api.Problem // package connlimit returns one if the node lacks memory for the body
	switch {
	case errors.As(err, &rejection):
		return nil, rejection
	case errors.As(err, &tooLarge):
		return nil, api.BodyTooLarge.Because("the body is larger than %d bytes", api.MaxBodyBytes)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, api.RequestTimeout.Because("timed out reading the body")
	}
	return nil, api.InvalidJSON.Because("the body is truncated")
}

// validateKey returns an error if key is not valid in a write, for example because it is empty or too
// long.
func validateKey(key string) error {
	o := kvstore.Operation{Op: kvstore.Del, Key: []byte(key)}
	return o.Validate()
}
