package httpapi

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

const (
	listPath = "/v1/kv"
	// maxLists limits the scans in progress that exceed a page, not counting watches. Each pins the values that
	// are overwritten meanwhile.
	maxLists = 2
	// maxPageKeys and maxPageBytes bound a page.
	maxPageKeys  = 10_000
	maxPageBytes = 1 << 20
	// entryBytes is the memory of a kvstore.Entry, apart from its key and its value.
	entryBytes = 48
)

// keyRange is all keys with a prefix, or exactly that key.
type keyRange struct {
	prefix string
	exact  bool
}

func (r keyRange) contains(key string) bool {
	return key == r.prefix || !r.exact && strings.HasPrefix(key, r.prefix)
}

// listQuery holds the parameters of GET /v1/kv.
type listQuery struct {
	keyRange
	after         string
	limit         int // 0: no limit
	values, stale bool
	watch         bool
	since         string // of a marker
}

func parseListQuery(raw string) (q listQuery, err error) {
	params, err := parseQuery(raw, "prefix", "key", "after", "limit", "values", "consistency", "watch", "since")
	if err != nil {
		return q, err
	}
	q = listQuery{
		keyRange: keyRange{prefix: params["prefix"]}, after: params["after"], since: params["since"],
		values: params["values"] != "false", stale: params["consistency"] == "stale", watch: params["watch"] == "true",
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
		if q.limit, err = strconv.Atoi(limit); err != nil || q.limit < 1 || q.limit > maxPageKeys {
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

// list serves GET /v1/kv, which is a scan or a watch.
func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	q, err := parseListQuery(r.URL.RawQuery)
	if err != nil {
		return err
	}
	if r.ContentLength != 0 { // a client that is still sending may not read the stream
		if _, err := s.body(w, r); err != nil {
			return err
		}
	}
	if q.watch && r.Method != http.MethodHead {
		return s.watch(w, r, &q)
	}
	return s.serveScan(w, r, &q)
}

// serveScan sends a JSON line for each key, all at one index, and a marker. A response without a
// marker is incomplete.
func (s *Server) serveScan(w http.ResponseWriter, r *http.Request, q *listQuery) error {
	if err := s.cluster.ClientRead(r.Context(), q.stale); err != nil {
		return err
	}
	entries, at := s.scan(q.keyRange, q.after)
	if err := s.authorize(r); err != nil { // the barrier may have taken seconds
		return err
	}
	first := measurePage(entries, cmp.Or(q.limit, maxPageKeys), q.values)
	isLarge := first.more && q.limit == 0
	if isLarge {
		admitted := s.lists.TryAcquire(1)
		if !admitted {
			return api.Busy.Because("%d large unpaginated scans are already in progress; try another node, or paginate with limit and after", maxLists)
		}
		defer s.lists.Release(1)
	}
	if !q.stale {
		s.setPosition(w.Header(), at)
	}
	out := s.newLines(w, r)
	out.buf = make([]byte, 0, lineBufferBytes)
	if isLarge {
		out.entries(entries, q.values)
		out.marker(at, false)
	} else {
		s.sendPage(out, first, entries, at)
	}
	return nil
}

// scan returns the entries of a range that sort after a key, and their index. The entries may come
// from a snapshot of the whole store.
func (s *Server) scan(keys keyRange, after string) (entries iter.Seq[kvstore.Entry], at raft.Index) {
	all, at := s.store.List(keys.prefix, after)
	return func(yield func(kvstore.Entry) bool) {
		all(func(e kvstore.Entry) bool { return keys.contains(e.Key) && yield(e) })
	}, at
}

// page describes the first entries of a scan.
type page struct {
	keys       int
	bytes      int  // the size of the keys, and of the values if they are sent
	withValues bool // whether the values are sent
	more       bool // whether further entries follow
}

// measurePage finds where the first page ends, without collecting its entries.
func measurePage(entries iter.Seq[kvstore.Entry], limit int, withValues bool) page {
	p := page{withValues: withValues}
	for e := range entries {
		size := len(e.Key)
		if withValues {
			size += len(e.Value)
		}
		isFull := p.keys == limit || (p.keys > 0 && p.bytes+size > maxPageBytes)
		if isFull {
			p.more = true
			break
		}
		p.keys++
		p.bytes += size
	}
	return p
}

// of returns the page's part of the entries.
func (p page) of(entries iter.Seq[kvstore.Entry]) iter.Seq[kvstore.Entry] {
	return func(yield func(kvstore.Entry) bool) {
		left := p.keys
		for e := range entries {
			if !p.withValues {
				e.Value = ""
			}
			if left == 0 || !yield(e) {
				return
			}
			left--
		}
	}
}

// sendPage sends a page and its marker. If the budget has room, it first copies the page's entries,
// so that a slow client pins only those. Otherwise it sends them straight from the snapshot.
func (s *Server) sendPage(out *lines, p page, entries iter.Seq[kvstore.Entry], at raft.Index) {
	entries = p.of(entries)
	release, isReserved := s.reserve(p.bytes + p.keys*entryBytes)
	defer release()
	if isReserved {
		copied := slices.AppendSeq(make([]kvstore.Entry, 0, p.keys), entries)
		entries = slices.Values(copied)
	} else {
		out.pin(s.store.Hold())
	}
	out.entries(entries, p.withValues)
	out.marker(at, p.more)
}

func (l *lines) entries(entries iter.Seq[kvstore.Entry], withValues bool) {
	for e := range entries {
		l.entry(e, withValues)
		if l.err != nil {
			return
		}
	}
}
