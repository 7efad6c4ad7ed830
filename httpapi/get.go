package httpapi

import (
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"
)

// get answers GET /get?key=. It is linearizable on every node: before the read, the leader
// confirms that it still leads, and this node applies all that was committed by then (thesis
// §6.4). With consistency=stale it answers at once with what this node has; Dbdb-Age is how
// long ago it heard from the leader. The value is sent as JSON, unless the client accepts only bytes.
func (s *Server) get(w http.ResponseWriter, r *http.Request) error {
	params, err := parseQuery(r.URL.RawQuery, "key", "consistency")
	if err != nil {
		return err
	}
	if params["key"] == "" {
		return api.MissingKey.Because("the key is missing or empty: GET /get?key=x")
	}
	stale := params["consistency"] == "stale"
	e, found, err := s.read(w, r, params["key"], stale)
	if err != nil {
		return err
	}
	isRaw := r.Header.Get("Accept") == bytesType[0]
	if !isRaw && !utf8.ValidString(e.Value) {
		path := url.URL{Path: keyPath + params["key"]}
		return api.NotText.Because("the value is not UTF-8; GET %s returns the raw bytes", path.EscapedPath())
	}
	if found && replyNotModified(w, r, e.Index) {
		return nil
	}
	if !isRaw {
		s.replyData(w, e)
		return nil
	}
	if !stale {
		s.setPosition(w.Header(), s.store.Applied()) // saves a read-modify-write a round trip
	}
	s.replyValue(w, e, bytesType)
	return nil
}

// read returns what the store has of a key, and sets the headers that say how old it is.
func (s *Server) read(w http.ResponseWriter, r *http.Request, key string, stale bool) (e kvstore.Entry, found bool, err error) {
	if len(key) > kvstore.MaxKeyBytes {
		return e, false, kvstore.ErrKeyTooLarge
	}
	s.logRequest("read")
	if err := s.cluster.ClientRead(r.Context(), stale); err != nil {
		return e, false, err
	}
	info := s.backend.Info() // before the read, so that the value is at least as new as Dbdb-Applied
	e, found = s.store.Entry(key)
	h, values := w.Header(), []string{decimal(info.LastApplied), decimal(info.Term), info.Leader.Name()}
	h["Dbdb-Applied"], h["Dbdb-Term"] = values[0:1:1], values[1:2:2]
	if info.Leader != "" {
		h["Dbdb-Leader"] = values[2:3:3]
	}
	if stale {
		h["Dbdb-Age"] = []string{strconv.FormatFloat(info.LeaderContact.Seconds(), 'f', 3, 64)}
	}
	h["Dbdb-Found"] = []string{strconv.FormatBool(found)}
	if found {
		setETag(h, e.Index)
	}
	if e.TTL > 0 {
		h["Dbdb-Ttl"] = []string{strconv.Itoa(e.TTL)}
	}
	s.logReadResponse(info.LastApplied, info.Term)
	return e, found, nil
}

// replyNotModified answers 304 if If-None-Match matches the key's index, and reports whether it did.
// The comparison is weak (RFC 9110 §13.1.2).
func replyNotModified(w http.ResponseWriter, r *http.Request, index raft.Index) bool {
	for _, tags := range r.Header["If-None-Match"] {
		if tags == "*" || strings.Contains(tags, `"`+decimal(index)+`"`) { // a tag cannot contain a quote
			w.Header()["Cache-Control"] = noStore
			w.WriteHeader(http.StatusNotModified)
			return true
		}
	}
	return false
}

// streamValue returns the stream for a response that sends e's value, and a function that the caller
// must call afterwards. Only an overwritten value costs extra memory, so a slow client is cut off
// only if its value is overwritten.
func (s *Server) streamValue(w http.ResponseWriter, e kvstore.Entry) (out *stream, release func()) {
	out = &stream{w: w}
	release, isReserved := s.reserve(len(e.Value))
	if !isReserved {
		at := s.store.Applied()
		out.pin(func() bool {
			_, index, _ := s.store.Get(e.Key)
			return index != e.Index && !s.store.Remembers(at)
		})
	}
	return out, release
}

// replyValue responds with the bytes of a value.
func (s *Server) replyValue(w http.ResponseWriter, e kvstore.Entry, contentType []string) {
	replyHead(w, http.StatusOK, contentType, len(e.Value))
	out, release := s.streamValue(w, e)
	defer release()
	// A writer never modifies its argument, so all clients can share the store's copy of the value.
	out.write(unsafe.Slice(unsafe.StringData(e.Value), len(e.Value)))
}

// replyData answers {"data":value}. It encodes a large value twice, first for its length:
// complete answers for hundreds of readers would not fit into memory.
func (s *Server) replyData(w http.ResponseWriter, e kvstore.Entry) {
	var buf []byte
	length := 0
	for piece := range encodeData(&buf, e.Value) {
		length += len(piece)
	}
	replyHead(w, http.StatusOK, jsonType, length)
	if len(buf) == length {
		_, _ = w.Write(buf)
		return
	}
	out, release := s.streamValue(w, e)
	defer release()
	for piece := range encodeData(&buf, e.Value) {
		out.write(piece)
		if out.err != nil {
			return
		}
	}
}

// encodeData yields {"data":value} in pieces, each of them in buf.
func encodeData(buf *[]byte, value string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		out := append((*buf)[:0], `{"data":"`...)
		for rest := value; ; out = out[:0] {
			out, rest = appendPiece(out, rest, true)
			if rest == "" {
				out = append(out, "\"}\n"...)
			}
			*buf = out
			if !yield(out) || rest == "" {
				return
			}
		}
	}
}

// setETag sets the header as RFC 9110 spells it; http.Header.Set would write "Etag".
func setETag(h http.Header, i raft.Index) { h["ETag"] = []string{`"` + decimal(i) + `"`} }

func decimal[N raft.Index | raft.Term](n N) string { return strconv.FormatUint(uint64(n), 10) }
