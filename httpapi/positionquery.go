package httpapi

import (
	"net/http"
	"net/url"
	"slices"

	"dbdb/kvstore/api"
)

// This file lets a scoped token obtain a position (see idempotency.go). A first reading can skip it.
//
// A client obtains a position with the position query, GET /v1/kv?limit=1&values=false. That query is a
// scan of all keys, which a scoped token would normally be denied.

// scopePositionQuery restricts the position query to a prefix that the token may read, so that a client
// can obtain a position without knowing its token's scope. Any other request is returned unchanged.
func scopePositionQuery(p *api.Permissions, r *http.Request) *http.Request {
	if r.URL.Path != listPath || p.CanRead("") || !isPositionQuery(r.URL.RawQuery) {
		return r
	}
	prefixes := slices.Concat(p.Read, p.Write)
	if len(prefixes) > 0 {
		r = r.Clone(r.Context())
		r.URL.RawQuery += "&prefix=" + url.QueryEscape(prefixes[0])
	}
	return r
}

// isPositionQuery reports whether a query is equivalent to the position query. Comparing strings would
// not do, because generated clients reorder parameters, encode them differently, and spell out defaults.
//
// A query with a prefix parameter never qualifies, even if the prefix is empty. Its sender really wants
// the first of all keys, perhaps to learn whether the store is empty, and a restricted result would
// mislead it.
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
