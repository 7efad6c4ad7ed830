package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// This file redirects a client to the leader, if the client asks for a redirect. By default a follower
// serves the request itself.

// redirectOrHandle serves a request that may have the redirect parameter. With redirect=1, a follower
// responds with 307 and the leader's URL instead of calling the handler. The parameter is removed from
// both that URL and the request that the handler sees.
func (s *Server) redirectOrHandle(w http.ResponseWriter, r *http.Request, handle handler) error {
	pairs := strings.Split(r.URL.RawQuery, "&")
	k := slices.IndexFunc(pairs, isRedirectParameter)
	if k < 0 {
		return handle(w, r)
	}
	params, err := parseQuery(pairs[k], "redirect")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(pairs[k+1:], isRedirectParameter) {
		return api.InvalidQuery.Because(`duplicate query parameter "redirect"`)
	}
	r = r.Clone(r.Context())
	pairs = slices.Delete(pairs, k, k+1)
	r.URL.RawQuery = strings.Join(pairs, "&")
	if params["redirect"] == "1" {
		sent, err := s.redirect(w, r)
		if err != nil {
			s.cluster.CountFailure(err)
			return err
		}
		if sent {
			return nil
		}
	}
	return handle(w, r)
}

func isRedirectParameter(pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	name, _ = url.QueryUnescape(name)
	return name == "redirect"
}

// redirect responds with the leader's URL. If this node is the leader, it sends nothing.
func (s *Server) redirect(w http.ResponseWriter, r *http.Request) (sent bool, err error) {
	target := *r.URL
	key, isKey := strings.CutPrefix(target.Path, keyPath)
	if isKey && path.Clean(target.Path) != target.Path {
		// A client would resolve the key a/../b in the Location header to the key b. Escaping the
		// key's slashes prevents that.
		target.RawPath = keyPath + url.PathEscape(key)
	}
	return s.cluster.WithLeader(r.Context(), func(leader raft.Member, here bool) (bool, error) {
		if here {
			return false, nil
		}
		w.Header().Set("Location", s.scheme+leader.HTTPAddr+target.RequestURI())
		w.Header()["Content-Length"] = zeroLength
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true, nil
	})
}
