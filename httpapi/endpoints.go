package httpapi

import (
	"net/http"
	"strings"
)

// This file lists the endpoints. Read it first.

// newEndpoints returns the table of all endpoints. Each of them also needs a description in openapi.yaml.
func (s *Server) newEndpoints() map[endpointID]endpoint {
	return map[endpointID]endpoint{
		{"GET", keyPattern}:    {handle: s.getValue, access: readsPath, waits: asClient, takes: redirectParameter | precondition},
		{"PUT", keyPattern}:    {handle: s.putValue, access: writesPath, waits: asClient, takes: redirectParameter | precondition | requestBody},
		{"POST", keyPattern}:   {handle: s.renewKey, access: writesPath, waits: asClient, takes: redirectParameter | precondition},
		{"DELETE", keyPattern}: {handle: s.deleteKey, access: writesPath, waits: asClient, takes: redirectParameter | precondition},
		// The keys of /apply are in its body, so Server.change authorizes them.
		{"POST", "/apply"}:    {handle: s.apply, access: anyToken, waits: asClient, takes: redirectParameter | precondition | requestBody},
		{"GET", "/get"}:       {handle: s.get, access: readsQuery, waits: asClient, takes: redirectParameter | precondition},
		{"GET", listPath}:     {handle: s.list, access: readsQuery, waits: asClient, longIf: "watch", takes: redirectParameter},
		{"POST", queuePath}:   {handle: s.pollQueue, access: writesQuery, waits: asClient, longIf: "wait"},
		{"DELETE", queuePath}: {handle: s.leaveQueue, access: writesQuery, waits: asClient},

		{"DELETE", memberPattern}:        {handle: asJSON(s.removeMember), access: fullToken, waits: asOperator, takes: redirectParameter},
		{"POST", "/v1/leader/transfer"}:  {handle: s.transfer, access: fullToken, waits: asOperator, takes: redirectParameter | requestBody},
		{"POST", "/v1/upgrade/finalize"}: {handle: asJSON(s.finalize), access: fullToken, waits: asOperator},

		{"GET", "/join"}:         {handle: asJSON(s.invite), access: fullToken},
		{"GET", "/v1/members"}:   {handle: asJSON(s.members), access: anyToken},
		{"GET", "/v1/status"}:    {handle: asJSON(s.status), access: anyToken},
		{"GET", "/v1/cluster"}:   {handle: s.report, access: anyToken},
		{"GET", "/metrics"}:      {handle: s.metrics, access: anyToken},
		{"GET", "/openapi.yaml"}: {handle: serveOpenAPI, access: anyToken},
		{"GET", "/"}:             {handle: s.serveUIFile, access: anyToken},
		{"GET", uiFilePattern}:   {handle: s.serveUIFile, access: anyToken},
		{"GET", "/healthz"}:      {handle: s.healthz, access: noToken},
		{"GET", "/readyz"}:       {handle: s.readyz, access: noToken},
		{"OPTIONS", "/"}:         {handle: s.haproxyCheck, access: noToken},
	}
}

// endpoint describes how the node serves one method of one path.
type endpoint struct {
	handle handler
	access access // see auth.go
	waits  waiting
	// longIf names the query parameter that makes a request long if it is "true" (see isLongRequest).
	longIf string
	takes  parts
}

// handler serves a request. It either writes a response and returns nil, or returns an error, which
// ServeHTTP turns into the response.
type handler func(http.ResponseWriter, *http.Request) error

// waiting says how a request waits for a leader.
type waiting uint8

const (
	// never is for a request that only describes this node, and so needs no leader and no cluster.
	never waiting = iota
	// asClient is for a request for keys or locks, which waits only if there is room (see admission.go).
	asClient
	// asOperator is for a request that changes the cluster. It is never rejected because of the clients.
	asOperator
)

// parts is a set of the optional parts of a request. An endpoint rejects the parts that it does not take.
type parts uint8

const (
	redirectParameter parts = 1 << iota // see redirect.go
	precondition                        // see condition.go
	requestBody
)

func (p parts) has(part parts) bool { return p&part != 0 }

// endpointID is the key of the table.
type endpointID struct{ method, pattern string }

// These patterns stand for the paths that have a variable part. Any other path is its own pattern.
const (
	keyPattern    = keyPath + "{key}"
	memberPattern = memberPath + "{name}"
	uiFilePattern = "/page/{file}"
)

// idOf returns the endpoint that a request asks for. It treats HEAD as GET. An http.ServeMux would not
// do: it redirects paths such as /v1/kv/a//b, which name valid keys, and it sends its errors as plain text.
func idOf(r *http.Request) endpointID {
	id := endpointID{r.Method, r.URL.Path}
	if id.method == http.MethodHead {
		id.method = http.MethodGet
	}
	switch {
	case strings.HasPrefix(r.URL.Path, keyPath):
		id.pattern = keyPattern
	case strings.HasPrefix(r.URL.EscapedPath(), memberPath): // Path would also match /v1%2Fmembers/node2
		id.pattern = memberPattern
	case strings.HasPrefix(r.URL.Path, "/page/"):
		id.pattern = uiFilePattern
	}
	return id
}

// endpointOf returns a request's endpoint. If there is none, it returns the zero value, which has no handler.
func (s *Server) endpointOf(r *http.Request) endpoint { return s.endpoints[idOf(r)] }

// isLongRequest reports whether r is a watch, or a poll of a lock queue that waits. Such a request must
// end when its client disconnects, so that a watch stops counting toward Options.MaxWatches and a waiter
// leaves its queue.
func (s *Server) isLongRequest(r *http.Request) bool {
	parameter := s.endpointOf(r).longIf
	return parameter != "" && r.URL.Query().Get(parameter) == "true"
}
