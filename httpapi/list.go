package httpapi

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"iter"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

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
	// maxPageKeys and maxPageBytes bound a page, whose entries are collected before they leave.
	maxPageKeys  = 10_000
	maxPageBytes = 1 << 20
	// A reader must take streamBytes within streamTimeout.
	streamBytes   = 1 << 20
	streamTimeout = 10 * time.Second
)

var linesType = []string{"application/x-ndjson"}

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

// list serves GET /v1/kv: a JSON line for each key, all at one index, and a marker. A response without a
// marker is incomplete.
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
		return s.watch(w, r, q)
	}
	if err := s.cluster.ClientRead(r.Context(), q.stale); err != nil {
		return err
	}
	all, at := s.scan(q.keyRange, q.after)
	if err := s.authorize(r); err != nil { // the barrier may have taken seconds
		return err
	}
	entries, more := page(all, cmp.Or(q.limit, maxPageKeys), q.values)
	if more && q.limit == 0 {
		if !s.lists.TryAcquire(1) {
			return api.Busy.Because("%d large unpaginated scans are already in progress; try another node, or paginate with limit and after", maxLists)
		}
		defer s.lists.Release(1)
		entries, more = all, false
	}
	if !q.stale {
		s.setPosition(w.Header(), at)
	}
	out := s.newLines(w, r)
	out.buf = make([]byte, 0, 4<<10)
	out.entries(entries, q.values)
	out.marker(at, more)
	return nil
}

// scan returns the entries of a range that sort after a key, and their index.
func (s *Server) scan(keys keyRange, after string) (entries iter.Seq[kvstore.Entry], at raft.Index) {
	all, at := s.store.List(keys.prefix, after)
	return func(yield func(kvstore.Entry) bool) {
		all(func(e kvstore.Entry) bool { return keys.contains(e.Key) && yield(e) })
	}, at
}

// page collects the first entries, and reports whether there are more.
func page(entries iter.Seq[kvstore.Entry], limit int, values bool) (first iter.Seq[kvstore.Entry], more bool) {
	var kept []kvstore.Entry
	size := 0
	for e := range entries {
		size += len(e.Key)
		if values {
			size += len(e.Value)
		}
		if more = len(kept) == limit || size > maxPageBytes && len(kept) > 0; more {
			break
		}
		kept = append(kept, e)
	}
	return slices.Values(kept), more
}

// lines sends JSON lines in pieces. After an error, which means that the client left or is too
// slow, it does nothing.
type lines struct {
	w         http.ResponseWriter
	cluster   string       // see clusterPrefix
	yield     func()       // runs between the pieces of a long response
	authorize func() error // so does this, as the token may have been narrowed
	buf       []byte
	left      int // bytes until the reader gets more time
	err       error
}

func (s *Server) newLines(w http.ResponseWriter, r *http.Request) *lines {
	h := w.Header()
	h["Content-Type"], h["Cache-Control"], h["X-Content-Type-Options"] = linesType, noStore, noSniff
	// When the time for the request ends, net/http would cancel it.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	authorize := func() error { return s.authorize(r) }
	return &lines{w: w, yield: s.yield, authorize: authorize, cluster: clusterPrefix(s.backend.Info().Cluster)}
}

func (l *lines) entries(entries iter.Seq[kvstore.Entry], values bool) {
	for e := range entries {
		if l.entry(e, values); l.err != nil {
			return
		}
	}
}

// entry sends {"key":…,"value":…,"index":…}, with "base64" for a value that is not UTF-8, and "ttl" if the
// key has one. It encodes a value piece by piece, and stops at an error: thousands of blocked watches may time out
// at once.
func (l *lines) entry(e kvstore.Entry, value bool) {
	l.buf = appendJSONString(append(l.buf, `{"key":`...), e.Key)
	if value && utf8.ValidString(e.Value) {
		l.buf = append(l.buf, `,"value":"`...)
		for rest := e.Value; rest != "" && l.err == nil; l.send(pieceBytes) {
			n := pieceEnd(rest)
			l.buf, rest = appendJSONText(l.buf, rest[:n]), rest[n:]
		}
		l.buf = append(l.buf, '"')
	} else if value {
		l.buf = append(l.buf, `,"base64":"`...)
		for rest := e.Value; rest != "" && l.err == nil; l.send(pieceBytes) {
			n := min(len(rest), pieceBytes/3*3) // without padding between two pieces
			l.buf, rest = base64.StdEncoding.AppendEncode(l.buf, []byte(rest[:n])), rest[n:]
		}
		l.buf = append(l.buf, '"')
	}
	l.buf = strconv.AppendUint(append(l.buf, `,"index":`...), uint64(e.Index), 10)
	if e.TTL > 0 {
		l.buf = strconv.AppendInt(append(l.buf, `,"ttl":`...), int64(e.TTL), 10)
	}
	l.buf = append(l.buf, "}\n"...)
	l.send(pieceBytes)
}

// marker says that everything up to an index has been sent, and how a watch goes on from there.
func (l *lines) marker(at raft.Index, more bool) {
	l.buf = fmt.Appendf(l.buf, `{"index":%d,"since":"%s-%d"`, uint64(at), l.cluster, uint64(at))
	if more {
		l.buf = append(l.buf, `,"more":true`...)
	}
	l.buf = append(l.buf, "}\n"...)
	l.send(0)
}

// send sends what there is, if that is at least a number of bytes.
func (l *lines) send(least int) {
	if l.err != nil || len(l.buf) < max(least, 1) {
		return
	}
	if l.left <= 0 {
		l.left = streamBytes
		_ = http.NewResponseController(l.w).SetWriteDeadline(time.Now().Add(streamTimeout))
	}
	l.left -= len(l.buf)
	_, l.err = l.w.Write(l.buf)
	l.buf = l.buf[:0]
	if least > 0 {
		l.yield()
		l.err = cmp.Or(l.err, l.authorize())
	}
}

// yield lets other goroutines run between the steps of a long response. Only one caller at a time is in the
// scheduler's queue: thousands would delay heartbeats, and depose the leader.
func (s *Server) yield() {
	s.yielding <- struct{}{}
	runtime.Gosched()
	<-s.yielding
}
