package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// redirectable adds the redirect parameter to a handler: with redirect=1, a follower answers 307 with
// the leader's URL. Neither that URL nor the handler gets the parameter.
func (s *Server) redirectable(handle handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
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
		r.URL.RawQuery = strings.Join(slices.Delete(pairs, k, k+1), "&")
		if params["redirect"] == "1" {
			if sent, err := s.redirect(w, r); sent || err != nil {
				return err
			}
		}
		return handle(w, r)
	}
}

func isRedirectParameter(pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	name, _ = url.QueryUnescape(name)
	return name == "redirect"
}

// redirect answers with the leader's URL, unless this node leads.
func (s *Server) redirect(w http.ResponseWriter, r *http.Request) (sent bool, err error) {
	target := *r.URL
	if key, isKey := strings.CutPrefix(target.Path, keyPath); isKey && path.Clean(target.Path) != target.Path {
		target.RawPath = keyPath + url.PathEscape(key) // clients would resolve a/../b to the key b
	}
	return cluster.WithLeader(r.Context(), s.cluster, func(leader raft.Member, here bool) (bool, error) {
		if !here {
			w.Header().Set("Location", s.scheme+leader.HTTPAddr+target.RequestURI())
			w.Header()["Content-Length"] = noLength
			w.WriteHeader(http.StatusTemporaryRedirect)
		}
		return !here, nil
	})
}
