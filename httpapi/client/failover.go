package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// A dead node refuses connections, but a frozen or partitioned one looks like a slow one. So a request that is
// safe to repeat is hedged: if the response is late, the client also tries the next node, and takes whichever
// result comes first. Canceling the slow attempt instead would never succeed on a slow link.
const (
	hedgeDelay = 500 * time.Millisecond
	// After a failure at every node, the client backs off exponentially between these bounds.
	minBackoff = 25 * time.Millisecond
	maxBackoff = 400 * time.Millisecond
)

// call is a request and the policy for its attempts.
type call struct {
	Request
	hedged    bool // attempts may overlap
	write     bool // a failed attempt may have taken effect
	indexed   bool // a success names its log index
	stream    bool // the caller reads the body
	unbounded bool // the body may exceed maxResponseBytes

	retryTimeout time.Duration // 0 for the client's
	progress     atomic.Bool   // a response body is arriving
}

// uploadTime is how long the request's body takes at 2 Mbit/s.
func (c *call) uploadTime() time.Duration { return time.Duration(len(c.Body)) * 4 * time.Microsecond }

// succeeded reports whether a response is a node's success. Another program may have taken over the address.
func (c *call) succeeded(r Response) bool {
	switch {
	case r.Status/100 != 2:
		return false
	case c.indexed:
		return r.Header.Get("Dbdb-Index") != ""
	case strings.HasPrefix(c.Path, "/v1/kv?"):
		return strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-ndjson")
	case strings.HasSuffix(c.Path, "?renew=true"):
		return r.Status == http.StatusNoContent
	}
	return true
}

// Do sends a request with failover, and returns an error for any status but 2xx. It adds an idempotency key to
// writes of keys, unless they have one. Other writes, such as membership changes, are retried only if they
// certainly had no effect.
func (c *Client) Do(ctx context.Context, r Request) (Response, error) {
	call := &call{Request: r, write: r.Method != "" && r.Method != http.MethodGet && r.Method != http.MethodHead}
	var err error
	switch path, _, _ := strings.Cut(r.Path, "?"); {
	case !call.write:
		call.hedged = true
	case path == "/apply" || strings.HasPrefix(path, "/v1/kv/") && r.Method != http.MethodPost:
		call.indexed = true
		err = c.addIdempotencyKey(ctx, call)
	case len(c.endpoints.all()) > 1: // find a live node before anything is at stake
		_, err = c.Do(ctx, Request{Path: "/v1/members"})
	}
	if err != nil {
		return Response{}, err
	}
	a, err := c.run(ctx, call)
	return a.response, err
}

// Open is Do for a GET whose response may be long. It fails over only until the response begins.
func (c *Client) Open(ctx context.Context, path string) (io.ReadCloser, error) {
	a, err := c.open(ctx, path, 0)
	if err != nil {
		return nil, err
	}
	return a.body, nil
}

func (c *Client) open(ctx context.Context, path string, retryTimeout time.Duration) (*attempt, error) {
	return c.run(ctx, &call{Request: Request{Path: path}, hedged: true, stream: true, unbounded: true, retryTimeout: retryTimeout})
}

// failover is the state of one call.
type failover struct {
	*Client
	call     *call
	pending  []*attempt
	finished chan *attempt
	returned chan struct{} // closed when nothing receives from finished anymore
	last     string        // the node of the newest attempt

	failures, unsent int
	failure          *Error // the most informative one so far
	givingUp         bool   // only the pending attempts can still succeed
}

// run makes attempts until one has a final result, or it gives up.
func (c *Client) run(ctx context.Context, call *call) (*attempt, error) {
	f := &failover{Client: c, call: call, finished: make(chan *attempt), returned: make(chan struct{})}
	defer f.cancelPending()
	begin, canceled := time.Now(), ctx.Done()
	next := time.NewTimer(f.start(ctx))
	defer next.Stop()
	for len(f.pending) > 0 || !f.givingUp {
		select {
		case <-canceled:
			canceled, f.givingUp = nil, true
		case <-next.C:
			switch f.givingUp = f.givingUp || time.Since(begin) > cmp.Or(call.retryTimeout, c.retryTimeout); {
			case f.givingUp || len(f.pending) > 0 && !call.hedged:
			case len(f.pending) > 0 && call.progress.Swap(false):
				next.Reset(hedgeDelay)
			default:
				next.Reset(f.start(ctx))
			}
		case a := <-f.finished:
			f.pending = slices.DeleteFunc(f.pending, func(other *attempt) bool { return other == a })
			call.progress.Store(false)
			if a.err == nil || a.err.Code == "condition_failed" || a.err.Code == "unknown_key" {
				return a, f.finish(a, begin)
			}
			if f.fail(a.err); f.givingUp && errors.Is(a.err, errSilent) { // the others would time out too
				return &attempt{}, f.failure
			}
			next.Reset(f.backoff())
		}
	}
	return &attempt{}, f.giveUp(ctx)
}

// start makes an attempt at the next node. It returns when to hedge.
func (f *failover) start(ctx context.Context) time.Duration {
	a := &attempt{call: f.call, node: f.nextNode()}
	ctx, a.cancel = f.bind(ctx)
	f.pending, f.last = append(f.pending, a), a.node
	a.overdue = time.Now().Add(f.hedgeDelayAt(a.node))
	go func() {
		if a.err = f.send(ctx, a); a.err == nil && !a.succeeded(a.response) {
			a.err = responseError(a.response)
		} else if since := resumeToken(a.response.Body); a.err == nil && since != "" && f.endpoints.isForeign(a.node, since) {
			a.err = &Error{Node: a.node, Status: http.StatusServiceUnavailable, Code: "other_cluster", Detail: a.node + " belongs to another cluster"}
		}
		if a.body == nil || a.err != nil {
			a.cancel(nil)
		}
		select {
		case f.finished <- a:
		case <-f.returned:
		}
	}()
	return f.hedgeDelayAt(f.nextNode())
}

// nextNode skips nodes with a pending attempt, but only until that is overdue: its response may be lost, and
// the other nodes may be dead.
func (f *failover) nextNode() string {
	nodes := f.endpoints.after(f.last)
	for _, node := range nodes {
		if !slices.ContainsFunc(f.pending, func(a *attempt) bool { return a.node == node && time.Now().Before(a.overdue) }) {
			return node
		}
	}
	return nodes[0]
}

// hedgeDelayAt doubles with each attempt that is pending at the node.
func (f *failover) hedgeDelayAt(node string) time.Duration {
	delay := hedgeDelay + f.call.uploadTime()
	for _, a := range f.pending {
		if a.node == node {
			delay *= 2
		}
	}
	return delay
}

func (f *failover) cancelPending() {
	close(f.returned)
	for _, a := range f.pending {
		a.cancel(nil)
	}
}

// finish handles a result of the state machine, which settles all attempts.
func (f *failover) finish(a *attempt, begin time.Time) error {
	f.endpoints.prefer(a.node)
	if value := a.response.Header.Get(positionHeader); value != "" {
		f.position.Store(&position{value, begin})
	}
	if a.err != nil {
		return a.err
	}
	return nil
}

// fail records a failed attempt, and decides whether to make more.
func (f *failover) fail(e *Error) {
	if e.Code == "" || e.Status != http.StatusBadRequest && e.Status != http.StatusNotFound { // else the node works
		f.endpoints.avoid(e.Node)
	}
	f.failures++
	if !e.sent {
		f.unsent++
	}
	e.unknown = f.call.write && e.ambiguous()
	// An unknown outcome is never replaced: a later failure says nothing about the earlier attempt.
	// A rejection is replaced only by an unknown outcome, not by a slower node's 503.
	if f.failure == nil || !f.failure.unknown && (e.unknown || e.Status != 0 && f.failure.transient()) {
		f.failure = e
	}
	switch {
	case e.Status == http.StatusUnauthorized && f.failure.unknown: // a rotated token may still settle it
	case e.Code == "quota_exceeded" && f.failure.unknown: // once the earlier attempt is applied, a replay passes
	case !e.transient(), errors.Is(e, ErrClosed):
		f.givingUp = true
	case e.unknown && !f.call.hedged && !f.call.Idempotent:
		f.givingUp = true
	case !f.reached.Load() && f.unsent >= len(f.endpoints.all()):
		f.givingUp = true
	}
}

func (f *failover) backoff() time.Duration {
	nodes := len(f.endpoints.all())
	if f.failures%nodes != 0 {
		return 0
	}
	limit := min(minBackoff<<min(f.failures/nodes, 10), maxBackoff)
	return limit/2 + rand.N(limit/2)
}

// giveUp returns the error of a call whose attempts have all failed.
func (f *failover) giveUp(ctx context.Context) error {
	if nodes := f.endpoints.all(); f.unsent == f.failures && f.failures >= len(nodes) {
		f.failure.Node = strings.Join(nodes, ", ")
	}
	if f.failure.unknown {
		f.position.Store(nil) // it may be stale
	}
	if ctx.Err() != nil {
		f.failure.ended = ctx.Err()
	} else if f.lifetime.Err() != nil {
		f.failure.ended = ErrClosed
	}
	return f.failure
}
