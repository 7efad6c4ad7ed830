package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/require"
)

// This file lists the endings for TestEveryCallMeetsEveryEnding, which tries each of them on every call of the client.

// ending is an event that cuts calls short, such as a cancellation or an outage. A proxy holds the calls' requests
// until the ending strikes.
type ending struct {
	name string
	// arm, if set, returns the context for the calls, and a function that brings the ending about.
	arm func(s *endingScene) (ctx context.Context, strike func())
	// When the ending strikes, paused handles the requests that the proxy was holding. later handles all new requests.
	paused, later fault

	// reasons are what the error of a call must match, if the ending interrupts calls.
	reasons []error
	// attemptTime is how long one attempt may take to fail.
	attemptTime time.Duration
	isBrief     bool // a call that retries must succeed
	losesQuorum bool // the cluster needs two nodes, and the connections to it stay intact
	hasStranger bool // the clients discover an address, at which later requests meet another cluster
}

const (
	// endingSilence is how long the client waits for a node that sends nothing.
	endingSilence = 15 * time.Second
	// endingQuorumWait is how long a node waits for a quorum.
	endingQuorumWait = 2 * time.Second
)

var endings = []ending{
	interruption("canceled with the client's sentinels", cancelWithSentinels, context.Canceled),
	interruption("canceled with the error of another request", cancelWithRealError, context.Canceled),
	interruption("deadline", passDeadline, context.DeadlineExceeded),
	interruption("Close", closeClients, client.ErrClosed),
	interruption("lease lost", loseLease, context.Canceled, client.ErrLeaseLost),
	interruption("lease expired", expireLease(freeze), context.Canceled, client.ErrLeaseExpired),
	interruption("lease expired after a 403", expireLease(respond(403, "permission_denied")),
		context.Canceled, client.ErrLeaseExpired),

	// Lock and Register wait briefly for a write in flight after a cancellation. In these two endings the write
	// succeeds, so they must try to delete its key again.
	{
		name: "canceled on a healthy network", arm: cancelWithRealError,
		paused: pass, later: pass, reasons: []error{context.Canceled},
	},
	{
		name: "canceled before an outage", arm: cancelWithRealError,
		paused: pass, later: hangUp, reasons: []error{context.Canceled},
	},

	{
		name: "no quorum", arm: partitionLeader,
		paused: hangUpAtResponse, later: pass, attemptTime: endingQuorumWait, losesQuorum: true,
	},
	{name: "one broken connection", paused: hangUp, later: pass, isBrief: true},
	{name: "lost responses", paused: hangUpAtResponse, later: hangUpAtResponse},
	{name: "silence", paused: deliverTooLate, later: deliverTooLate, attemptTime: endingSilence},
	{name: "foreign cluster", paused: hangUp, later: hangUp, hasStranger: true},
	proxyError("proxy's 502", 502, "text/html", "<h1>Bad Gateway</h1>"),
	proxyError("gateway's 503 with a code of its own", 503, "application/problem+json",
		`{"code":"upstream_reset","detail":"try again"}`),
	proxyError("gateway's 503 in plain JSON", 503, "application/json", `{"code":"no_leader","detail":"try again"}`),
}

// interruption is an ending that tells the calls to stop, while the network gives them no response.
func interruption(name string, arm func(*endingScene) (context.Context, func()), reasons ...error) ending {
	return ending{name: name, arm: arm, paused: deliverTooLate, later: deliverTooLate, reasons: reasons}
}

// proxyError is an ending after which a proxy answers every request with its own error response.
func proxyError(name string, status int, contentType, body string) ending {
	fail := func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
	return ending{name: name, paused: fail, later: fail}
}

// endingSentinels matches every error that a caller might test for. It serves as a context's cause, so that the test
// fails if a call's error wraps that cause.
var endingSentinels = errors.Join(
	client.ErrOutcomeUnknown, client.ErrUnavailable, client.ErrRejected, client.ErrConditionFailed, client.ErrNotFound,
	client.ErrClosed, client.ErrLeaseLost, client.ErrLeaseExpired, context.Canceled, context.DeadlineExceeded,
)

func cancelWithSentinels(s *endingScene) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(s.t.Context())
	return ctx, func() { cancel(endingSentinels) }
}

// cancelWithRealError cancels the calls with the error of another request as the cause, as an errgroup does.
func cancelWithRealError(s *endingScene) (context.Context, func()) {
	_, err := s.observer.Txn(s.t.Context(), client.Check("absent", 1))
	require.ErrorIs(s.t, err, client.ErrConditionFailed)
	ctx, cancel := context.WithCancelCause(s.t.Context())
	return ctx, func() { cancel(err) }
}

func passDeadline(s *endingScene) (context.Context, func()) {
	ctx, cancel := context.WithTimeoutCause(s.t.Context(), 3*endingStep, endingSentinels)
	s.t.Cleanup(cancel)
	return ctx, func() { <-ctx.Done() }
}

func closeClients(s *endingScene) (context.Context, func()) {
	return s.t.Context(), func() {
		for _, c := range s.cells {
			c.client.Close()
		}
	}
}

// loseLease runs the calls under a lease's context, and strikes by overwriting the lease's key.
func loseLease(s *endingScene) (context.Context, func()) {
	lease, err := s.observer.Lock(s.t.Context(), "guard", client.LockOptions{TTL: time.Second})
	require.NoError(s.t, err)
	return lease.Context(), func() {
		set(s.t, s.observer, "guard", "another holder")
		<-lease.Context().Done()
	}
}

// expireLease runs the calls under the context of a lease that expires, because all of its renewals meet a fault.
func expireLease(renewal fault) func(*endingScene) (context.Context, func()) {
	return func(s *endingScene) (context.Context, func()) {
		holder := dial(proxy(s.t, s.node, onRenewals(renewal)))
		lease, err := holder.Lock(s.t.Context(), "guard", client.LockOptions{TTL: time.Second})
		require.NoError(s.t, err)
		return lease.Context(), func() { <-lease.Context().Done() }
	}
}

func partitionLeader(s *endingScene) (context.Context, func()) {
	cluster := s.node.cluster
	leader := cluster.Leader()
	return s.t.Context(), func() { cluster.Partition(leader) }
}

func hangUp(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

// hangUpAtResponse forwards a request, and closes the connection as soon as the node begins to respond.
func hangUpAtResponse(w http.ResponseWriter, r *http.Request, node http.Handler) {
	node.ServeHTTP(editHeader{w, func(http.Header) { panic(http.ErrAbortHandler) }}, r)
}

// deliverTooLate passes a write on only after the client has given up on it.
func deliverTooLate(_ http.ResponseWriter, r *http.Request, node http.Handler) {
	<-r.Context().Done()
	if writesKeys(r) {
		time.Sleep(endingStep)
		node.ServeHTTP(httptest.NewRecorder(), r.WithContext(context.Background()))
	}
}
