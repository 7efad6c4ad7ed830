package httpapi

import (
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// choices are the parameters that must be one of these words. The first is the default.
var choices = map[string][]string{
	"consistency": {"linearizable", "stale"},
	"redirect":    {"0", "1"},
	"values":      {"true", "false"},
	"wait":        {"false", "true"},
	"watch":       {"false", "true"},
}

// parseQuery accepts known parameters only, each at most once. With URL.Query, which drops
// what it cannot parse, a client could get the value of another key.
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
		if words := choices[name]; given && words != nil && !slices.Contains(words, value) {
			return nil, api.InvalidQuery.Because("%s=%s: use %s", name, cluster.Shorten(value), strings.Join(words, " or "))
		}
	}
	return params, nil
}

// decodePair decodes one name=value of a query.
func decodePair(pair string) (name, value string, err error) {
	rawName, rawValue, _ := strings.Cut(pair, "=")
	name, err1 := url.QueryUnescape(rawName)
	value, err2 := url.QueryUnescape(rawValue)
	if err1 != nil || err2 != nil {
		return "", "", api.InvalidQuery.Because("the query has a malformed %% escape")
	}
	if !utf8.ValidString(name) || !utf8.ValidString(value) {
		return "", "", api.InvalidUTF8.Because("the query is not valid UTF-8")
	}
	return name, value, nil
}
