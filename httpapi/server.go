package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/httpapi/fastpath"
	"dbdb/httpapi/webpage"
	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/kvstore/cluster/history"

	"golang.org/x/sync/semaphore"
)

// Limits that protect a node from its clients.
const (
	// maxBodyBytes is enough for the largest key, and the largest value with each byte
	// written as an escape of six.
	maxBodyBytes = 8 << 20
	// maxHeaderBytes includes the request line.
	maxHeaderBytes = 16 << 10
	// headerTimeout is how long the headers of a request may take.
	headerTimeout = 5 * time.Second
	// transferTimeout is how long a body may take, and an answer.
	transferTimeout = 30 * time.Second
	// idleTimeout is how long a connection without a request stays open. Load balancers keep theirs for one
	// minute (AWS, nginx) to ten (Google). If the node closed one first, a request could meet the close.
	idleTimeout = 11 * time.Minute
)

// Options configures a Server. Zero durations mean the default.
type Options struct {
	Backend cluster.Backend
	Store   *kvstore.Store
	Logger  *slog.Logger
	// Cluster must share Backend and Store. If it is set, History, LeaderWait and WriteDeadline are unused.
	Cluster *cluster.Server
	// History remembers what all nodes do. Default: a new one.
	History *history.Memory
	// Hosts are names that a Host header may have, beside those of the members.
	Hosts []string
	// PageHosts are names under which a proxy shows the page, with a port unless it is 80 or 443.
	PageHosts []string

	// Permissions returns what a token allows, or nil if it is unknown. It is called for every request.
	// Without it, every accepted token has full access.
	Permissions func(token string) *api.Permissions
	// Accepts reports whether a token is valid. Without it and Permissions, clients need no token.
	Accepts func(token string) bool
	// HTTPS is set if all nodes serve HTTPS.
	HTTPS bool

	// MaxConnections is how many clients may be connected. Default 1024.
	MaxConnections int
	// MaxWatches is how many watches and waits for a lock may be in progress, in addition. Default 256.
	MaxWatches int
	// LeaderWait is how long a request waits while no leader is known. Default 2 s.
	LeaderWait time.Duration
	// WriteDeadline is how long a write may take before its outcome is unknown. Default 5 s.
	WriteDeadline time.Duration
	// IdempotencyWindow is how many results of keyed writes the cluster remembers. Default kvstore.IdempotencyWindow.
	IdempotencyWindow uint32
}

// Server answers the HTTP API of one node.
type Server struct {
	backend cluster.Backend
	store   *kvstore.Store
	cluster *cluster.Server
	log     *slog.Logger

	routes  map[string]byMethod // by path
	origins *http.CrossOriginProtection
	hosts   []string // see isOurs
	scheme  string   // before the addresses of nodes

	idempotencyWindow uint32
	writes            *semaphore.Weighted // see writeBudget
	reports           reports

	accepts     func(token string) bool
	permissions func(token string) *api.Permissions
	denials     *denialLog

	maxConnections int                 // see limiter
	lists          *semaphore.Weighted // see maxLists
	maxWatches     int
	openWatches    atomic.Int64 // see admitLongRequest
	queueWaits     *semaphore.Weighted
	reserved       *semaphore.Weighted // see reserve

	fanout     *fanout
	pieces     pieceCache
	yielding   chan struct{}       // see yield
	stateSlots *semaphore.Weighted // see maxStateSenders

	onLoopback atomic.Bool // only this machine can connect
	http       fastpath.Server
}

// handler answers a request, or returns the error to answer with.
type handler func(http.ResponseWriter, *http.Request) error

type byMethod map[string]handler

// The patterns of paths with a variable part.
const (
	keyPattern    = keyPath + "{key}"
	memberPattern = memberPath + "{name}"
	pagePattern   = "/page/{file}"
)

// endpoint selects a request's handler and its access rule.
type endpoint struct{ method, pattern string }

func endpointOf(r *http.Request) endpoint {
	e := endpoint{r.Method, r.URL.Path}
	if e.method == http.MethodHead {
		e.method = http.MethodGet
	}
	switch {
	case strings.HasPrefix(r.URL.Path, keyPath):
		e.pattern = keyPattern
	case strings.HasPrefix(r.URL.EscapedPath(), memberPath): // /v1%2Fmembers/node2 is another path
		e.pattern = memberPattern
	case strings.HasPrefix(r.URL.Path, "/page/"):
		e.pattern = pagePattern
	}
	return e
}

// New returns a Server. It is an http.Handler; Serve gives it connections.
func New(o Options) *Server {
	if o.Cluster == nil {
		o.Cluster = defaultCluster(o)
	}
	s := &Server{
		backend: o.Backend, store: o.Store, cluster: o.Cluster, log: o.Logger,
		origins:        http.NewCrossOriginProtection(),
		accepts:        o.Accepts,
		permissions:    o.Permissions,
		denials:        newDenialLog(o.Logger),
		scheme:         "http://",
		maxConnections: cmp.Or(o.MaxConnections, 1024),
		lists:          semaphore.NewWeighted(maxLists),
		maxWatches:     cmp.Or(o.MaxWatches, 256),
		queueWaits:     semaphore.NewWeighted(maxQueueWaits),
		yielding:       make(chan struct{}, 1),
		stateSlots:     semaphore.NewWeighted(maxStateSenders),
		reserved:       semaphore.NewWeighted(maxReservedBytes),
		fanout:         &fanout{store: o.Store, cluster: o.Cluster},

		idempotencyWindow: cmp.Or(o.IdempotencyWindow, kvstore.IdempotencyWindow),
		writes:            semaphore.NewWeighted(writeBudget),
	}
	if o.HTTPS {
		s.scheme = "https://"
	}
	for _, host := range slices.Concat(o.Hosts, o.PageHosts) {
		s.hosts = append(s.hosts, bareHost(host))
	}
	for _, host := range o.PageHosts { // the proxy may send a Host of its own
		for _, scheme := range []string{"http://", "https://"} {
			_ = s.origins.AddTrustedOrigin(scheme + strings.ToLower(host)) // a wrong name opens nothing
		}
	}
	s.routes = map[string]byMethod{
		"/apply":               {"POST": s.redirectable(s.apply)},
		"/get":                 {"GET": s.redirectable(s.get)},
		"/join":                {"GET": asJSON(s.cluster.Invite), "POST": s.refuseOldJoin},
		listPath:               {"GET": s.redirectable(s.list)},
		queuePath:              {"POST": s.pollQueue, "DELETE": s.leaveQueue},
		"/v1/status":           {"GET": s.status},
		"/v1/cluster":          {"GET": s.report},
		"/v1/members":          {"GET": asJSON(s.cluster.Members)},
		"/v1/leader/transfer":  {"POST": s.redirectable(s.transfer)},
		"/v1/upgrade/finalize": {"POST": s.finalize},
		"/metrics":             {"GET": s.metrics},
		"/openapi.yaml":        {"GET": serveOpenAPI},
		"/healthz":             {"GET": s.healthz},
		"/readyz":              {"GET": s.readyz},
		memberPattern:          {"DELETE": s.redirectable(s.removeMember)},
		keyPattern: {
			"GET": s.redirectable(s.getValue), "PUT": s.redirectable(s.putValue),
			"POST": s.redirectable(s.renewKey), "DELETE": s.redirectable(s.deleteKey),
		},
	}
	s.http.Unusual, s.http.NeedsNetHTTP = []string{"/"}, endsAtEOF
	s.http.PassedHeaders = []string{"Accept", "Authorization", idempotencyKeyHeader, positionHeader, clusterHeader}
	s.http.Server = http.Server{
		Handler:           http.HandlerFunc(s.serveAccepted),
		ConnContext:       withConn,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       transferTimeout,
		WriteTimeout:      2 * transferTimeout, // net/http starts it before the body arrives
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	}
	return s
}

// Serve answers the connections of ln until Shutdown. Then it returns http.ErrServerClosed.
func (s *Server) Serve(ln net.Listener) error {
	s.onLoopback.Store(onLoopback(ln))
	return s.http.Serve(newLimiter(ln, s.maxConnections))
}

// Shutdown stops listening and waits for the requests in progress. When ctx ends, it closes
// their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.cluster.Drain()
	return s.http.Shutdown(ctx)
}

// ServeHTTP calls the handler of the path and the method. It does not use http.ServeMux,
// which redirects unclean paths and sends errors of its own in plain text.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer s.recover(w, r)
	if s.cluster.StopsSoon() { // the client would send its next request while the node closes the connection
		w.Header().Set("Connection", "close")
	}
	if err := s.route(w, r); err != nil {
		s.denials.record(r, err)
		s.fail(w, err)
	}
}

func (s *Server) route(w http.ResponseWriter, r *http.Request) error {
	if err := s.identify(w, r); err != nil {
		return err
	}
	if r.Method == http.MethodOptions && r.URL.Path == "/" { // haproxy's default health check
		w.Header().Set("Allow", "GET, HEAD, OPTIONS")
		if err := s.refuseForeignHost(r); err != nil {
			return err
		}
		return s.readyz(w, r)
	}
	granted, err := s.authenticate(r)
	if err != nil {
		return err
	}
	e := endpointOf(r)
	methods, ok := s.routes[e.pattern]
	if !ok {
		methods, ok = pageFor(r)
	}
	if !ok {
		return api.NotFound.Because("no such endpoint; the endpoints are %s", listEndpoints(s.routes))
	}
	handle, ok := methods[e.method]
	if !ok {
		w.Header().Set("Allow", allowed(methods))
		return api.MethodNotAllowed.Because("%s allows %s", r.URL.Path, allowed(methods))
	}
	// Without this check, any web page that the operator opens could write to a database on
	// localhost. It concerns browsers only.
	if s.origins.Check(r) != nil {
		return api.CrossOrigin.Because("cross-origin browser requests are not allowed%s", pageHint(r.Header.Get("Origin")))
	}
	if err := s.refuseForeignHost(r); err != nil {
		return err
	}
	r = scopePositionQuery(granted, r)
	if err := permit(granted, r, nil); err != nil {
		return err
	}
	return handle(w, r)
}

// pageFor returns a handler if a browser asks for the page, or the page for one of its files.
func pageFor(r *http.Request) (byMethod, bool) {
	body, contentType, found := webpage.File(r)
	if !found {
		return nil, false
	}
	return byMethod{http.MethodGet: func(w http.ResponseWriter, _ *http.Request) error {
		webpage.Protect(w.Header())
		reply(w, http.StatusOK, []string{contentType}, body)
		return nil
	}}, true
}

// recover answers with 500 if a handler panics.
func (s *Server) recover(w http.ResponseWriter, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler {
		panic(p)
	}
	s.fail(w, s.cluster.Panicked(r.URL.Path, p))
}

func allowed(methods byMethod) string {
	names := slices.Collect(maps.Keys(methods))
	if _, reads := methods[http.MethodGet]; reads {
		names = append(names, http.MethodHead)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func listEndpoints(routes map[string]byMethod) string {
	var names []string
	for path, methods := range routes {
		for m := range methods {
			names = append(names, m+" "+path)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
