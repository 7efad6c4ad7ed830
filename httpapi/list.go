package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// This file parses GET /v1/kv, and passes the request on as a watch (watch.go) or a scan (scan.go). A
// first reading needs only Server.list.

const listPath = "/v1/kv"

// list serves GET /v1/kv, which is a scan or a watch.
func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	q, err := parseListQuery(r.URL.RawQuery)
	if err != nil {
		return err
	}
	if r.ContentLength != 0 {
		// The body is read and discarded, because some clients do not read the response until they have sent
		// their whole body.
		if _, err := readBody(w, r); err != nil {
			return err
		}
	}
	if q.watch && r.Method != http.MethodHead {
		return s.watch(w, r, &q)
	}
	return s.serveScan(w, r, &q)
}

// keyRange is the set of keys that start with prefix. If exact is set, it is only the key equal to prefix.
type keyRange struct {
	prefix string
	exact  bool
}

func (r keyRange) contains(key string) bool {
	if r.exact {
		return key == r.prefix
	}
	return strings.HasPrefix(key, r.prefix)
}

// listQuery holds the parameters of GET /v1/kv.
type listQuery struct {
	keyRange
	after  string // a scan returns only the keys that sort after this key
	limit  int    // the most keys that a scan returns, or 0 for no limit
	values bool   // set if the lines include values
	stale  bool   // set if the request skips the read barrier
	watch  bool
	since  string // the resume token of a watch
}

func parseListQuery(raw string) (q listQuery, err error) {
	params, err := parseQuery(raw, "prefix", "key", "after", "limit", "values", "consistency", "watch", "since")
	if err != nil {
		return q, err
	}
	q = listQuery{
		keyRange: keyRange{prefix: params["prefix"]},
		after:    params["after"],
		values:   params["values"] != "false",
		stale:    params["consistency"] == "stale",
		watch:    params["watch"] == "true",
		since:    params["since"],
	}
	if key, given := params["key"]; given {
		if _, both := params["prefix"]; both {
			return q, api.InvalidQuery.Because("use either key or prefix")
		}
		if err := validateKey(key); err != nil {
			return q, err
		}
		q.keyRange = keyRange{prefix: key, exact: true}
	}
	limit, limited := params["limit"]
	if limited {
		q.limit, err = strconv.Atoi(limit)
		if err != nil || q.limit < 1 || q.limit > maxPageKeys {
			return q, api.InvalidQuery.Because("limit=%s: use a number from 1 to %d", cluster.Shorten(limit), maxPageKeys)
		}
	}
	switch {
	case q.watch && (limited || q.after != ""):
		return q, api.InvalidQuery.Because("a watch cannot be paginated: omit limit and after")
	case !q.watch && q.since != "":
		return q, api.InvalidQuery.Because("since needs watch=true")
	}
	return q, nil
}
