package httpapi

import (
	"net/http"
	"net/url"
	"slices"

	"dbdb/kvstore/api"
)

// Clients obtain a position for keyed writes with the position query: the scan limit=1&values=false.

// scopePositionQuery confines that scan to a prefix that the token may read, so that a client need not know
// its own scope to retry writes safely. It returns other requests unchanged.
func scopePositionQuery(p *api.Permissions, r *http.Request) *http.Request {
	if r.URL.Path != listPath || p.CanRead("") || !isPositionQuery(r.URL.RawQuery) {
		return r
	}
	if prefixes := slices.Concat(p.Read, p.Write); len(prefixes) > 0 {
		r = r.Clone(r.Context())
		r.URL.RawQuery += "&prefix=" + url.QueryEscape(prefixes[0])
	}
	return r
}

// isPositionQuery reports whether a query means the same as the position query. Generated clients choose the
// order and the encoding of parameters, and some spell out defaults.
//
// A query with a prefix never qualifies, even if the prefix is empty. Its sender asks for the first of all
// keys, perhaps to learn whether the store is empty, and would take the token's part for the whole store.
func isPositionQuery(raw string) bool {
	params, err := parseQuery(raw, "limit", "values", "after", "since", "consistency", "watch", "redirect")
	if err != nil {
		return false
	}
	asksForOneKey := params["limit"] == "1" && params["values"] == "false"
	resumes := params["after"] != "" || params["since"] != ""
	returnsPosition := params["consistency"] != "stale" && params["watch"] != "true"
	return asksForOneKey && !resumes && returnsPosition
}
