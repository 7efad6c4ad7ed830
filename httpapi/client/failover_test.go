package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// impatient returns a client that soon gives up.
func impatient(t *testing.T, endpoints ...string) *client.Client {
	return open(t, client.Config{Endpoints: endpoints, FixedEndpoints: true, RetryTimeout: 300 * time.Millisecond})
}

func TestWriteWhoseResponseIsLostGetsItsResult(t *testing.T) {
	c := dial(t, proxy(t, newNode(t), onWrites(loseResponse, pass)))
	r, err := c.Txn(t.Context(), client.Set("x", "1").If(0))
	require.NoError(t, err, "the retry met its own first attempt")
	assert.Equal(t, get(t, c, "x").Index, r.Index)
}

func TestWriteAbandonedAtAFrozenNodeDoesNotOverwriteANewerOne(t *testing.T) {
	node, thaw, late := newNode(t), make(chan struct{}), make(chan string)
	frozen := proxy(t, node, onWrites(func(_ http.ResponseWriter, r *http.Request, node http.Handler) {
		<-thaw
		w := httptest.NewRecorder()
		node.ServeHTTP(w, r.WithContext(t.Context()))
		late <- w.Header().Get("Dbdb-Idempotency")
	}, pass))
	c := dial(t, frozen, node)
	set(t, c, "x", "old")
	set(t, c, "x", "new")
	close(thaw)
	assert.Equal(t, "replayed", <-late)
	assert.Equal(t, "new", get(t, c, "x").Value)
}

func TestInvalidRequestDoesNotMoveTheClientToAnotherNode(t *testing.T) {
	node := newNode(t)
	other := proxy(t, node, onWrites(respond(400, "invalid_json")))
	c := dial(t, node, other)
	_, _, err := c.Page(t.Context(), client.PageOptions{Limit: -1})
	require.ErrorIs(t, err, client.ErrRejected)
	set(t, c, "x", "1")
}

func TestRetriesKeepTheirKeyAndPosition(t *testing.T) {
	node, sent := newNode(t), make(chan string, 100)
	var c *client.Client
	record := func(next fault) fault {
		return func(w http.ResponseWriter, r *http.Request, h http.Handler) {
			sent <- r.Header.Get("Idempotency-Key") + " " + r.Header.Get("Dbdb-Position")
			_, setErr := dial(t, node).Set(t.Context(), "other", "")
			_, listErr := c.List(t.Context(), "") // the client now knows a newer position
			if t.Context().Err() == nil {         // a hedge may outlast the test
				assert.NoError(t, errors.Join(setErr, listErr))
			}
			next(w, r, h)
		}
	}
	c = dial(t, proxy(t, node, onWrites(record(loseResponse), record(pass))))
	set(t, c, "x", "1")
	first := <-sent
	assert.Regexp(t, `^\w{20,} \w{8}-\d+$`, first)
	assert.Equal(t, first, <-sent)
}

func TestLaterFailureDoesNotSettleAnAmbiguousWrite(t *testing.T) {
	node := newNode(t)
	for status, code := range map[int]string{400: "invalid_json", 401: "unauthorized", 429: "busy", 503: "no_leader", 504: "stale_position", 507: "full"} {
		_, err := impatient(t, proxy(t, node, onWrites(loseResponse, respond(status, code)))).Set(t.Context(), "x", code)
		assert.ErrorIs(t, err, client.ErrOutcomeUnknown, code)
		assert.NotErrorIs(t, err, client.ErrUnavailable, code)
		assert.Equal(t, code, get(t, dial(t, node), "x").Value)
	}
}

func TestRejectedHedgeWaitsForThePendingAttempt(t *testing.T) {
	node := newNode(t)
	set(t, dial(t, proxy(t, node, onWrites(delayResponse(time.Second))), proxy(t, node, respond(403, "foreign_host"))), "x", "1")
}

func TestAmbiguousWriteOutlastsATokenRotation(t *testing.T) {
	set(t, dial(t, proxy(t, newNode(t), onWrites(loseResponse, respond(401, "unauthorized"), pass))), "x", "1")
}

func TestErrorSaysWhetherTheWriteHadNoEffect(t *testing.T) {
	node := newNode(t)
	for _, tc := range []struct {
		fault fault
		want  error
	}{
		{respond(503, "no_leader"), client.ErrUnavailable},
		{respond(429, "busy"), client.ErrUnavailable},
		{respond(401, "unauthorized"), client.ErrRejected},
		{respond(504, "outcome_unknown"), client.ErrOutcomeUnknown},
		{respond(503, ""), client.ErrOutcomeUnknown}, // of a proxy
		{respond(200, ""), client.ErrOutcomeUnknown}, // of another program
	} {
		_, err := impatient(t, proxy(t, node, onWrites(tc.fault))).Set(t.Context(), "x", "1")
		assert.ErrorIs(t, err, tc.want)
	}
}

func TestAmbiguousWriteIsNotRetriedWithoutDeduplication(t *testing.T) {
	node := newNode(t)
	var finalized atomic.Bool
	writes := onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		finalized.Store(true) // too late for this write
		loseResponse(w, r, node)
	}, func(http.ResponseWriter, *http.Request, http.Handler) { t.Error("the write was retried") })
	c := dial(t, proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if finalized.Load() {
			writes(w, r, node)
		} else {
			withoutDeduplication(writes)(w, r, node)
		}
	}))
	_, err := c.Set(t.Context(), "x", "1")
	assert.ErrorIs(t, err, client.ErrOutcomeUnknown)
}

func TestSlowWriteIsNotHedgedWithoutDeduplication(t *testing.T) {
	c := dial(t, proxy(t, newNode(t), withoutDeduplication(onWrites(delayResponse(1500*time.Millisecond), pass))))
	_, err := c.Txn(t.Context(), client.Set("x", "1").If(0))
	assert.NoError(t, err)
}

func TestDefiniteFailureIsRetriedWithoutDeduplication(t *testing.T) {
	set(t, dial(t, proxy(t, newNode(t), withoutDeduplication(onWrites(respond(503, "no_leader"), pass)))), "x", "1")
}

func TestUselessNodesAreSkipped(t *testing.T) {
	t.Parallel()
	cluster := dbdbtest.New(t, 4)
	removed, partitioned, good := cluster.Nodes[3], cluster.Nodes[2], cluster.Nodes[1]
	_, err := dial(t, good.Addr).Do(t.Context(), client.Request{Method: "DELETE", Path: "/v1/members/" + removed.Name})
	require.NoError(t, err)
	cluster.Partition(partitioned)
	for name, first := range map[string]string{
		"dead":        dbdbtest.NewUnstarted(t, 1).Nodes[0].Addr,
		"frozen":      proxy(t, good.Addr, freeze),
		"partitioned": partitioned.Addr,
		"removed":     removed.Addr,
		"busy":        proxy(t, good.Addr, respond(429, "busy")),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			set(t, dial(t, first, good.Addr), name, "1")
			assert.Equal(t, "1", get(t, dial(t, first, good.Addr), name).Value)
			for batch, err := range dial(t, first, good.Addr).Watch(t.Context(), name) {
				require.NoError(t, err)
				assert.Len(t, batch.Events, 1)
				break
			}
		})
	}
}

func TestClientStaysWithTheNodeThatResponded(t *testing.T) {
	node := newNode(t)
	var asked atomic.Int64
	c := dial(t, proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		asked.Add(1)
		respond(503, "no_leader")(w, r, node)
	}), node)
	const requests = 20
	for k := range requests {
		set(t, c, "x", fmt.Sprint(k))
	}
	assert.Less(t, asked.Load(), int64(requests/2), "a slow moment may cause a hedge, but not each request")
}

func TestContextEndsAWriteWithAnUnknownOutcome(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := dial(t, proxy(t, newNode(t), onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		cancel()
		freeze(w, r, node)
	}))).Set(ctx, "x", "1")
	assert.ErrorIs(t, err, client.ErrOutcomeUnknown)
	assert.ErrorIs(t, err, context.Canceled)
}

func TestContextEndsAWriteThatWasNeverSent(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := dial(t, proxy(t, newNode(t), freeze)).Set(ctx, "x", "1")
	assert.ErrorIs(t, err, context.DeadlineExceeded)
	assert.NotErrorIs(t, err, client.ErrOutcomeUnknown)
}

func TestWrongEndpointsFailWithoutRetries(t *testing.T) {
	nodes := dbdbtest.NewUnstarted(t, 2).Nodes
	c := open(t, client.Config{Endpoints: []string{nodes[0].Addr, nodes[1].URL}, RetryTimeout: time.Hour})
	_, err := c.Set(t.Context(), "x", "1")
	assert.ErrorIs(t, err, client.ErrUnavailable)
	assert.EqualError(t, err, "no response from "+nodes[0].Addr+", "+nodes[1].Addr+": connection refused")
}

func TestRequestWaitsForANodeThatRestarts(t *testing.T) {
	t.Parallel()
	node := dbdbtest.New(t, 1).Nodes[0]
	c, done := dial(t, node.Addr), make(chan error)
	set(t, c, "x", "1")
	node.Stop()
	go func() {
		_, err := c.Set(t.Context(), "x", "2")
		done <- err
	}()
	time.Sleep(100 * time.Millisecond)
	node.Start()
	assert.NoError(t, <-done)
}

func TestLostResponseIsHedgedWhileAnotherNodeIsDead(t *testing.T) {
	c := dial(t, proxy(t, newNode(t), onWrites(freeze, pass)), dbdbtest.NewUnstarted(t, 1).Nodes[0].Addr)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second) // before the first attempt is abandoned
	defer cancel()
	_, err := c.Set(ctx, "x", "1")
	assert.NoError(t, err)
}

func TestNewClientOutlastsAnElectionWhileANodeIsDead(t *testing.T) {
	var elected atomic.Bool
	electing := proxy(t, newNode(t), func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if elected.Load() {
			node.ServeHTTP(w, r)
			return
		}
		time.Sleep(time.Second)
		elected.Store(true)
		respond(503, "no_leader")(w, r, node)
	})
	set(t, dial(t, dbdbtest.NewUnstarted(t, 1).Nodes[0].Addr, electing), "x", "1")
}

func TestRepeatedEndpointDoesNotHideTheOthers(t *testing.T) {
	node, dead := newNode(t), dbdbtest.NewUnstarted(t, 1).Nodes[0]
	set(t, dial(t, dead.Addr, dead.URL, node), "x", "1")
}

func TestCallerMayChooseTheIdempotencyKey(t *testing.T) {
	c := dial(t, newNode(t))
	for _, want := range []string{"stored", "replayed"} {
		resp, err := c.Do(t.Context(), client.Request{Method: "PUT", Path: "/v1/kv/x", Header: http.Header{"Idempotency-Key": {"order-7"}}})
		require.NoError(t, err)
		assert.Equal(t, want, resp.Header.Get("Dbdb-Idempotency"))
	}
}

func TestClientLeavesAnotherProgramAtAnEndpoint(t *testing.T) {
	node := newNode(t)
	c := dial(t, proxy(t, node, respond(200, "")), node)
	_, err := c.List(t.Context(), "")
	assert.ErrorContains(t, err, "did not respond like a dbdb node")
	_, err = c.List(t.Context(), "")
	assert.NoError(t, err)
}
