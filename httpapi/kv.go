package httpapi

import (
	"net/http"
	"net/url"
	"unicode/utf8"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// keyPath comes before the key in the path of a key.
const keyPath = "/v1/kv/"

var bytesType = []string{"application/octet-stream"}

// parseKeyURL returns the key in the path of a request, and the parameters. The key is all that follows
// keyPath, decoded once. Nothing cleans the path, so a//b, a/../b and /a are three keys.
func parseKeyURL(u *url.URL, known ...string) (key string, params map[string]string, err error) {
	key = u.Path[len(keyPath):]
	switch {
	case key == "":
		return "", nil, api.MissingKey.Because("the key is missing: %sx", keyPath)
	case !utf8.ValidString(key):
		return "", nil, api.InvalidUTF8.Because("the key is not valid UTF-8")
	}
	params, err = parseQuery(u.RawQuery, known...)
	return key, params, err
}

// getValue answers GET /v1/kv/x with the bytes of the value. It is linearizable like get.
func (s *Server) getValue(w http.ResponseWriter, r *http.Request) error {
	key, params, err := parseKeyURL(r.URL, "consistency")
	if err != nil {
		return err
	}
	e, found, err := s.read(w, r, key, params["consistency"] == "stale")
	if err != nil {
		return err
	}
	if !found {
		return api.UnknownKey.Because("key %q not found", cluster.Shorten(key))
	}
	if replyNotModified(w, r, e.Index) {
		return nil
	}
	contentType := textType
	if !utf8.ValidString(e.Value) {
		contentType = bytesType
	}
	s.replyValue(w, e, contentType)
	return nil
}

// putValue answers PUT /v1/kv/x, whose body is the value.
func (s *Server) putValue(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	release, err := s.admitWrite(r.Context(), len(body), 1)
	if err != nil {
		return err
	}
	defer release()
	return s.changeKey(w, r, kvstore.Operation{Op: kvstore.Set, Value: body}, "ttl")
}

// renewKey answers POST /v1/kv/x?renew=true: the ttl of the key begins again.
func (s *Server) renewKey(w http.ResponseWriter, r *http.Request) error {
	key, params, err := parseKeyURL(r.URL, "renew")
	if err != nil {
		return err
	}
	if params["renew"] != "true" || r.ContentLength > 0 {
		return api.InvalidQuery.Because("POST %s with ?renew=true and no body renews a key; PUT sets it", cluster.Shorten(r.URL.EscapedPath()))
	}
	o := []kvstore.Operation{{Op: kvstore.Del, Key: []byte(key)}}
	if err := addCondition(r.Header, o); err != nil {
		return err
	}
	if err := o[0].Validate(); err != nil {
		return err
	}
	if o[0].Conditional && o[0].If == 0 {
		return api.InvalidCondition.Because("a key that does not exist cannot be renewed")
	}
	has, ttl, err := s.cluster.Renew(r.Context(), key, o[0].If)
	switch {
	case err != nil:
		return err
	case has == 0:
		return api.UnknownKey.Because("key %q not found", cluster.Shorten(key))
	case o[0].Conditional && has != o[0].If:
		return failedCondition(o[0], has)
	case ttl == 0:
		return api.NoTTL.Because("%q has no TTL to renew; nothing was done", cluster.Shorten(key))
	}
	setETag(w.Header(), has)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// deleteKey answers DELETE /v1/kv/x.
func (s *Server) deleteKey(w http.ResponseWriter, r *http.Request) error {
	return s.changeKey(w, r, kvstore.Operation{Op: kvstore.Del})
}

// changeKey carries out an operation on the key in the path, with the condition in the headers.
func (s *Server) changeKey(w http.ResponseWriter, r *http.Request, o kvstore.Operation, parameters ...string) error {
	key, params, err := parseKeyURL(r.URL, parameters...)
	if err != nil {
		return err
	}
	if ttl, given := params["ttl"]; given {
		if o.TTL, err = parseTTL(ttl); err != nil {
			return err
		}
	}
	o.Key = []byte(key)
	index, err := s.change(w, r, []kvstore.Operation{o})
	if err != nil {
		return err
	}
	if o.Op == kvstore.Set {
		setETag(w.Header(), index)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
