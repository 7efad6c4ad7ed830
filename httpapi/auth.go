package httpapi

import (
	"net/http"
	"strings"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// This file makes every access decision. It uses only the request and the token, never the store, so a
// denial reveals nothing about a key.

// rule returns an error unless a scoped token may make the request.
type rule func(*api.Permissions, *http.Request) error

// rules has an entry for every endpoint. One without an entry is denied to all scoped tokens.
var rules = map[endpoint]rule{
	{"GET", "/get"}:        readsQuery,
	{"GET", listPath}:      readsQuery,
	{"GET", keyPattern}:    readsPath,
	{"PUT", keyPattern}:    writesPath,
	{"POST", keyPattern}:   writesPath,
	{"DELETE", keyPattern}: writesPath,
	{"POST", queuePath}:    writesQuery,
	{"DELETE", queuePath}:  writesQuery,
	{"POST", "/apply"}:     anyToken, // its keys are in the body, so change authorizes each operation

	{"GET", "/join"}:                 fullToken,
	{"POST", "/join"}:                fullToken,
	{"DELETE", memberPattern}:        fullToken,
	{"POST", "/v1/leader/transfer"}:  fullToken,
	{"POST", "/v1/upgrade/finalize"}: fullToken,

	{"GET", "/v1/status"}:    anyToken,
	{"GET", "/v1/cluster"}:   anyToken,
	{"GET", "/v1/members"}:   anyToken,
	{"GET", "/metrics"}:      anyToken,
	{"GET", "/openapi.yaml"}: anyToken,
	{"GET", "/"}:             anyToken,
	{"GET", pagePattern}:     anyToken,
	{"GET", "/healthz"}:      anyToken, // or none: see authenticate
	{"GET", "/readyz"}:       anyToken,
}

var fullAccess, noKeys = &api.Permissions{Full: true}, &api.Permissions{}

// authorize checks a request, and the operations that it writes, against the current tokens. It does no I/O
// and takes no lock. A handler that waits or streams calls it again before it acts, as tokens may have changed.
func (s *Server) authorize(r *http.Request, operations ...kvstore.Operation) error {
	granted, err := s.authenticate(r)
	if err != nil {
		return err
	}
	return permit(granted, r, operations)
}

// authenticate returns the permissions of the request's token. Programs send it as a bearer token, and
// browsers as a password. Health checks need none.
func (s *Server) authenticate(r *http.Request) (*api.Permissions, error) {
	if s.accepts == nil && s.permissions == nil {
		return fullAccess, nil
	}
	if r.URL.Path == "/healthz" || r.URL.Path == "/readyz" {
		return noKeys, nil
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	token = strings.TrimLeft(token, " ")
	if !strings.EqualFold(scheme, "Bearer") { // RFC 9110 §11.1
		_, token, _ = r.BasicAuth()
	}
	granted := fullAccess
	if s.permissions != nil {
		granted = s.permissions(token)
	}
	if granted == nil || s.accepts != nil && !s.accepts(token) {
		return nil, api.Unauthorized.Because(`send one of the tokens in this node's --token-file, as "Authorization: Bearer <token>" or as a password`)
	}
	return granted, nil
}

// permit applies the endpoint's rule, and checks each operation. That also protects the stored results of keyed
// writes: only a request with the same operations replays one.
func permit(p *api.Permissions, r *http.Request, operations []kvstore.Operation) error {
	if p.Full {
		return nil
	}
	check, found := rules[endpointOf(r)]
	if !found {
		check = fullToken
	}
	err := check(p, r)
	for k := 0; err == nil && k < len(operations); k++ {
		if o := operations[k]; o.Op == kvstore.Check {
			err = mayRead(p, string(o.Key))
		} else {
			err = mayWrite(p, string(o.Key))
		}
	}
	return err
}

func anyToken(*api.Permissions, *http.Request) error { return nil }

func fullToken(p *api.Permissions, _ *http.Request) error { return denied(p, "a full token") }

func readsPath(p *api.Permissions, r *http.Request) error {
	return mayRead(p, r.URL.Path[len(keyPath):])
}

func writesPath(p *api.Permissions, r *http.Request) error {
	return mayWrite(p, r.URL.Path[len(keyPath):])
}

func readsQuery(p *api.Permissions, r *http.Request) error  { return checkQuery(p, r, mayRead) }
func writesQuery(p *api.Permissions, r *http.Request) error { return checkQuery(p, r, mayWrite) }

// checkQuery checks every key and prefix parameter, so it does not matter which one the handler uses. Without
// any, the request concerns all keys. It decodes like parseQuery; URL.Query would skip some pairs.
func checkQuery(p *api.Permissions, r *http.Request, may func(*api.Permissions, string) error) error {
	limited := false
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, err := decodePair(pair)
		if err == nil && (name == "key" || name == "prefix") {
			limited, err = true, may(p, value)
		}
		if err != nil {
			return err
		}
	}
	if !limited {
		return may(p, "")
	}
	return nil
}

func mayRead(p *api.Permissions, key string) error {
	if p.CanRead(key) {
		return nil
	}
	return lacks(p, "read", key)
}

func mayWrite(p *api.Permissions, key string) error {
	if p.CanWrite(key) {
		return nil
	}
	return lacks(p, "write", key)
}

func lacks(p *api.Permissions, action, key string) error {
	return denied(p, api.Permission(action, cluster.Shorten(key)))
}

func denied(p *api.Permissions, needed string) error {
	scope := p.Scope()
	problem := api.PermissionDenied.Because("permission denied: this request needs %s, and the token has only %s", needed, scope)
	problem.Scope = scope
	return problem
}
