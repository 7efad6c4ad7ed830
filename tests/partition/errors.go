package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
)

// errSibling imitates an errgroup, which cancels the remaining calls with the error of the call that failed.
var errSibling = fmt.Errorf("another call failed: %w", client.ErrConditionFailed)

// errorKinds are the errors that say what a request did. They exclude each other.
var errorKinds = []error{client.ErrOutcomeUnknown, client.ErrUnavailable, client.ErrRejected, client.ErrConditionFailed, client.ErrNotFound}

// checkError requires an error to match at most one kind, and not to come from another call. The workloads check
// whether the error is true.
func (r *run) checkError(o op, err error) {
	var matched []error
	for _, kind := range errorKinds {
		if errors.Is(err, kind) {
			matched = append(matched, kind)
		}
	}
	switch {
	case errors.Is(err, errSibling):
		r.violate(honestErrors, "a canceled call returned the error of another call", o.as("→ %v", err))
	case len(matched) > 1:
		r.violate(honestErrors, fmt.Sprintf("one error matches all of %q", matched), o.as("→ %v", err))
	}
}

// gatewayUser is a Go client that reaches one node through an HTTP gateway.
type gatewayUser struct {
	*run
	client    *client.Client
	inspector *httpClient // bypasses the gateway
}

const gatewayKey = "gateway"

// useGateway writes through a gateway that loses responses, or is down for a while.
func useGateway(r *run) {
	u := gatewayUser{run: r, inspector: r.newHTTPClient(honestErrors, "inspector", 0, time.Second)}
	u.client = r.newClientAt(gatewayAddr, &clientLink{patient: true})
	for round := 0; r.running(); round++ {
		u.inspector.nextNode()
		if oneIn(2) {
			u.loseResponses(fmt.Sprint("value ", round))
		} else {
			u.writeWhileOffline()
		}
		r.think(300 * time.Millisecond)
	}
}

func (u gatewayUser) startGateway(intercept func(*http.Response)) (stop func()) {
	return u.virtual.startProxy(gatewayAddr, u.backend.addr(u.inspector.node), intercept)
}

func (u gatewayUser) set(value string, timeout time.Duration) op {
	ctx, cancel := context.WithTimeoutCause(u.ctx, timeout, errSibling)
	defer cancel()
	o := u.record("gateway user", func() error {
		_, err := u.client.Set(ctx, gatewayKey, value)
		return err
	})
	return o.as("set %s to %q", gatewayKey, value)
}

// loseResponses has the gateway pass a write on, and then respond with a 503 that resembles a node's.
func (u gatewayUser) loseResponses(value string) {
	contentType := "application/json"
	if oneIn(2) {
		contentType = "application/problem+json"
	}
	stop := u.startGateway(func(resp *http.Response) {
		if resp.Request.Method != http.MethodGet {
			clear(resp.Header)
			replaceResponse(resp, http.StatusServiceUnavailable, contentType, `{"code":"upstream_reset","detail":"try again"}`)
		}
	})
	defer stop()
	write := u.set(value, rand.N(time.Second))
	read := u.inspector.send(http.MethodGet, "/v1/kv/"+gatewayKey, "")
	if read.Outcome != succeeded {
		return
	}
	u.checked(honestErrors, 1)
	if write.Outcome == failed && read.body == value {
		u.violate(honestErrors, "a write was applied, and its error says that it had no effect", write, read.as("get → %q", read.body))
	}
}

// positionAge is just above the age at which the client replaces the position of an unsent write.
const positionAge = 2500 * time.Millisecond

// writeWhileOffline begins a write while the gateway is down. The cluster may evict many results meanwhile, so the
// write needs a new position. The check inspects the header, not the outcome, because a cluster that remembers few
// writes may reject even a new position.
func (u gatewayUser) writeWhileOffline() {
	stop := u.startGateway(func(*http.Response) {})
	u.set("online", time.Second) // gives the client a position
	stop()
	u.sleep(10 * time.Millisecond) // until the client has seen its connections close
	written := make(chan op)
	go func() { written <- u.set("offline", positionAge+2*time.Second) }()
	other := u.inspector.send(http.MethodDelete, "/v1/kv/"+gatewayKey, "")
	u.sleep(positionAge)

	var position atomic.Uint64
	stop = u.startGateway(func(resp *http.Response) {
		_, index, _ := strings.Cut(resp.Request.Header.Get("Dbdb-Position"), "-")
		if n, err := strconv.ParseUint(index, 10, 64); err == nil {
			position.Store(n)
		}
	})
	defer stop()
	write := <-written
	otherIndex, err := strconv.ParseUint(other.header.Get("Dbdb-Index"), 10, 64)
	if err != nil || position.Load() == 0 {
		return
	}
	u.checked(honestErrors, 1)
	if position.Load() < otherIndex {
		u.violate(honestErrors, "a write was first sent with an outdated position, which risks an unknown outcome",
			other.as("delete → index %d", otherIndex), write.as("set, at position %d", position.Load()))
	}
}

// checkLeaseEnd requires two errors to match reason: the cause of the lease's context, and the error of a call
// that uses the context.
func (r *run) checkLeaseEnd(c *client.Client, lease *client.Lease, reason error, fault op) {
	cause := context.Cause(lease.Context())
	ended := r.event("holder", "the lease ends with %v remaining: %v", lease.Remaining(), cause)
	_, err := c.Get(lease.Context(), lastingKey)
	r.checked(locks, 1)
	switch {
	case r.ctx.Err() != nil:
	case !errors.Is(cause, reason):
		r.violate(locks, "a holder was not told why its lease ended", fault, ended)
	case reason == client.ErrLeaseLost && lease.Remaining() > 0:
		r.violate(locks, "a lease that was lost still promised time to its holder", fault, ended)
	case !errors.Is(err, reason) || errors.Is(err, client.ErrRejected):
		r.violate(locks, "a call that a lease ended has the wrong error", ended, r.event("holder", "get → %v", err))
	}
}
