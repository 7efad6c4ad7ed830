package httpapi

import (
	"io"
	"net/http"

	"dbdb/kvstore/api"
)

// This file rejects the parts of a request that its handler would ignore. A client that puts a condition
// into the body of a DELETE must get an error, and not an unconditional deletion. Unknown query parameters
// are left to parseQuery.

// checkNothingIgnored rejects a request that has a part which its endpoint does not take.
func checkNothingIgnored(r *http.Request, e endpoint) error {
	if r.Header[ttlHeader] != nil {
		return api.InvalidTTL.Because(`%s is only a response header: set a TTL with ?ttl= or with the field "ttl"`, ttlHeader)
	}
	if !e.takes.has(precondition) && hasPrecondition(r) {
		id := idOf(r)
		return api.InvalidCondition.Because("%s %s takes no precondition header; nothing was done", id.method, id.pattern)
	}
	if !e.takes.has(requestBody) && r.ContentLength != 0 {
		return requireEmptyBody(r)
	}
	return nil
}

// hasPrecondition reports whether a request must fail unless one of its If- headers holds. In a read, only
// If-Match does that. The other headers merely offer to skip the response, and caches add them unasked.
func hasPrecondition(r *http.Request) bool {
	if idOf(r).method == http.MethodGet {
		return r.Header["If-Match"] != nil
	}
	return countConditions(r.Header) > 0
}

// requireEmptyBody rejects a request whose body has any bytes.
func requireEmptyBody(r *http.Request) error {
	if r.ContentLength < 0 {
		// The body is chunked, so only reading it can show whether it is empty.
		first, err := io.ReadAll(io.LimitReader(r.Body, 1))
		if err == nil && len(first) == 0 {
			return nil
		}
	}
	id := idOf(r)
	advice := "any parameters belong in the query"
	switch id {
	case endpointID{http.MethodPost, keyPattern}:
		advice = "with ?renew=true it renews a key, and PUT sets it"
	case endpointID{http.MethodDelete, keyPattern}:
		advice = `put a precondition into a header, as in If-Match: "17"`
	}
	return api.InvalidQuery.Because("%s %s takes no body: %s; nothing was done", id.method, id.pattern, advice)
}
