package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// This file parses a URL's query strictly. A first reading can skip it.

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
			return nil, api.InvalidQuery.Because("unknown query parameter %q", cluster.Shorten(name))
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
			return nil, api.InvalidQuery.Because("%s=%s: use %s", name, cluster.Shorten(value), strings.Join(allowed, " or "))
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
