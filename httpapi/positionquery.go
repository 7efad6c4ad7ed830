package httpapi

import (
	"net/http"
	"net/url"
	"slices"

	"dbdb/kvstore/api"
)

// This file lets a scoped token obtain a position (see idempotency.go). A first reading can skip it.
//
// The position query is GET /v1/kv?limit=1&values=false. A client sends it to obtain the Dbdb-Position
// header of the response. The query's range is all keys, so it would normally be denied to a scoped
// token.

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
// A query with a prefix parameter never qualifies, even if the prefix is empty. A client that sends an
// empty prefix wants the first key of the whole store, perhaps to learn whether the store is empty. A
// result that covered only the token's prefix would mislead that client.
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
