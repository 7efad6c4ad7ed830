package client_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how a call retries and hedges, and what its error says about a write's outcome. Proxies inject the
// faults: onWrites(a, b) applies a to the first attempt of a write, and b to all later attempts.
//
// The cluster deduplicates a write by its idempotency key. A write also carries a position, which is a recent log
// index. The cluster rejects the position as stale if it has forgotten any result since that index.
//
// A retry follows a failed attempt. A hedge is an extra attempt that starts after 500 ms without a response. Once an
// attempt may have taken effect, the write's outcome is unknown until some attempt brings its result.

func TestWriteWhoseResponseIsLostGetsItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(loseResponse, pass))

		r, err := c.Txn(t.Context(), client.Set("x", "1").If(0))

		require.NoError(t, err, "the retry must get the first attempt's result, and not fail its condition")
		assert.Equal(t, get(t, c, "x").Index, r.Index)
	})
}

func TestWriteAbandonedAtAFrozenNodeDoesNotOverwriteANewerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		thaw := make(chan struct{})
		late := make(chan string) // receives how the node treated the abandoned attempt
		frozen := proxy(t, node, onWrites(func(_ http.ResponseWriter, r *http.Request, node http.Handler) {
			<-thaw
			w := httptest.NewRecorder()
			node.ServeHTTP(w, r.WithContext(t.Context()))
			late <- w.Header().Get("Dbdb-Idempotency")
		}, pass))
		c := dial(frozen, node)
		set(t, c, "x", "old") // The first attempt hangs, and a hedge succeeds.
		set(t, c, "x", "new")

		close(thaw)

		assert.Equal(t, "replayed", <-late)
		assertValue(t, c, "x", "new")
	})
}

func TestInvalidRequestDoesNotMoveTheClientToAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		other := proxy(t, node, onWrites(respond(400, "invalid_json")))
		c := dial(node, other)

		_, _, err := c.Page(t.Context(), client.PageOptions{Limit: -1})
		require.ErrorIs(t, err, client.ErrRejected)

		_, err = c.Set(t.Context(), "x", "1")

		assert.NoError(t, err, "the write went to the other node, which rejects all writes")
	})
}

func TestRetriesKeepTheirKeyAndPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		sent := make(chan string, 100) // receives the idempotency key and position of each attempt
		other := dial(node)
		var c *client.Client
		record := func(next fault) fault {
			return func(w http.ResponseWriter, r *http.Request, h http.Handler) {
				sent <- r.Header.Get("Idempotency-Key") + " " + r.Header.Get("Dbdb-Position")
				_, err := other.Set(t.Context(), "other", "")
				assert.NoError(t, err)
				_, err = c.List(t.Context(), "") // the client now knows a newer position
				assert.NoError(t, err)
				next(w, r, h)
			}
		}
		c = dial(proxy(t, node, onWrites(record(loseResponse), record(pass))))

		set(t, c, "x", "1")

		first := <-sent
		assert.Regexp(t, `^\w{20,} \w{8}-\d+$`, first)
		assert.Equal(t, first, <-sent)
	})
}

func TestLaterFailureDoesNotSettleAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		for status, code := range map[int]string{
			400: "invalid_json",
			401: "unauthorized",
			429: "busy",
			503: "no_leader",
			504: "stale_position",
			507: "full",
		} {
			c := dial(proxy(t, node, onWrites(loseResponse, respond(status, code))))

			_, err := c.Set(t.Context(), "x", code)

			assert.ErrorIs(t, err, client.ErrOutcomeUnknown, code)
			assert.NotErrorIs(t, err, client.ErrUnavailable, code)
			assertValue(t, dial(node), "x", code)
		}
	})
}

func TestRejectedHedgeWaitsForThePendingAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		slow := proxy(t, node, onWrites(delayResponse(time.Second)))
		rejecting := proxy(t, node, respond(403, "foreign_host"))
		c := dial(slow, rejecting)

		_, err := c.Set(t.Context(), "x", "1")

		assert.NoError(t, err)
	})
}

func TestWriteWithAnUnknownOutcomeOutlastsATokenRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(loseResponse, respond(401, "unauthorized"), pass))

		_, err := c.Set(t.Context(), "x", "1")

		assert.NoError(t, err)
	})
}

func TestErrorSaysWhetherTheWriteHadNoEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		for _, tc := range []struct {
			fault fault
			want  error
		}{
			{respond(503, "no_leader"), client.ErrUnavailable},
			{respond(429, "busy"), client.ErrUnavailable},
			{respond(401, "unauthorized"), client.ErrRejected},
			{respond(504, "outcome_unknown"), client.ErrOutcomeUnknown},
			{respond(503, ""), client.ErrOutcomeUnknown}, // A proxy may send a 503 after it has forwarded the write.
			{respond(200, ""), client.ErrOutcomeUnknown}, // This success does not come from a node.
		} {
			c := dial(proxy(t, node, onWrites(tc.fault)))

			_, err := c.Set(t.Context(), "x", "1")

			assert.ErrorIs(t, err, tc.want)
		}
	})
}

func TestWriteWithAnUnknownOutcomeIsNotRetriedWithoutDeduplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		// The cluster begins to deduplicate just after the first attempt, which is too late to make a retry safe.
		var deduplicates atomic.Bool
		firstAttempt := func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			deduplicates.Store(true)
			loseResponse(w, r, node)
		}
		retry := func(http.ResponseWriter, *http.Request, http.Handler) { t.Error("the write was retried") }
		writes := onWrites(firstAttempt, retry)
		c := dial(proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if deduplicates.Load() {
				writes(w, r, node)
			} else {
				withoutDeduplication(writes)(w, r, node)
			}
		}))

		_, err := c.Set(t.Context(), "x", "1")

		assert.ErrorIs(t, err, client.ErrOutcomeUnknown)
	})
}

func TestSlowWriteIsNotHedgedWithoutDeduplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, withoutDeduplication(onWrites(delayResponse(1500*time.Millisecond), pass)))

		_, err := c.Txn(t.Context(), client.Set("x", "1").If(0))

		assert.NoError(t, err, "a hedge found the key that the first attempt had created")
	})
}

func TestDefiniteFailureIsRetriedWithoutDeduplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, withoutDeduplication(onWrites(respond(503, "no_leader"), pass)))

		_, err := c.Set(t.Context(), "x", "1")

		assert.NoError(t, err)
	})
}

func TestUselessNodesAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 4)
		nodes := endpointsOf(cluster)
		good, partitioned, removed := nodes[1], nodes[2], nodes[3]
		_, err := dial(good).Do(t.Context(), client.Request{Method: "DELETE", Path: "/v1/members/node4"})
		require.NoError(t, err)
		cluster.Partition(cluster.Nodes[2])

		for name, first := range map[string]endpoint{
			"dead":        deadNode(t),
			"frozen":      proxy(t, good, freeze),
			"partitioned": partitioned,
			"removed":     removed,
			"busy":        proxy(t, good, respond(429, "busy")),
		} {
			// Each call has a new client, which begins at the useless node.
			_, err := dial(first, good).Set(t.Context(), name, "1")
			require.NoError(t, err, name)

			entry, err := dial(first, good).Get(t.Context(), name)
			require.NoError(t, err, name)
			assert.Equal(t, "1", entry.Value, name)

			for batch, err := range dial(first, good).Watch(t.Context(), name) {
				require.NoError(t, err, name)
				assert.Len(t, batch.Events, 1, name)
				break
			}
		}
	})
}

func TestClientStaysWithTheNodeThatResponded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		var asked atomic.Int64
		leaderless := proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			asked.Add(1)
			respond(503, "no_leader")(w, r, node)
		})
		c := dial(leaderless, node)

		for k := range 20 {
			set(t, c, "x", fmt.Sprint(k))
		}

		assert.EqualValues(t, 1, asked.Load(), "only the first request may go to the leaderless node")
	})
}

func TestContextEndsAWriteWithAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := dialThrough(t, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			cancel()
			freeze(w, r, node)
		}))

		_, err := c.Set(ctx, "x", "1")

		assert.ErrorIs(t, err, client.ErrOutcomeUnknown)
		assert.ErrorIs(t, err, context.Canceled)
	})
}

func TestContextEndsAWriteThatWasNeverSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := expiringAfter(t, 50*time.Millisecond)
		c := dialThrough(t, freeze) // The read of the position hangs, so the write is never sent.

		_, err := c.Set(ctx, "x", "1")

		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.NotErrorIs(t, err, client.ErrOutcomeUnknown)
	})
}

// This test uses real ports, so that the error is that of the default dialer.
func TestWrongEndpointsFailWithoutRetries(t *testing.T) {
	// A client that has never reached a node tries each endpoint only once, because the endpoints are probably wrong.
	nodes := dbdbtest.NewUnstarted(t, 2).Nodes
	c, err := client.New(client.Config{Endpoints: []string{nodes[0].Addr, nodes[1].URL}, RetryTimeout: time.Hour})
	require.NoError(t, err)
	defer c.Close()

	_, err = c.Set(t.Context(), "x", "1")

	assert.ErrorIs(t, err, client.ErrUnavailable)
	assert.EqualError(t, err, "no response from "+nodes[0].Addr+", "+nodes[1].Addr+": connection refused")
}

func TestRequestWaitsForANodeThatRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 1)
		node := cluster.Nodes[0]
		c := dial(endpointOf(cluster, node))
		done := make(chan error)
		set(t, c, "x", "1")
		node.Stop()

		go func() {
			_, err := c.Set(t.Context(), "x", "2")
			done <- err
		}()
		time.Sleep(20 * time.Second) // the client retries for 30 s
		node.Start()

		assert.NoError(t, <-done)
	})
}

func TestLostResponseIsHedgedWhileAnotherNodeIsDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(proxy(t, newNode(t), onWrites(freeze, pass)), deadNode(t))

		begin := time.Now()
		set(t, c, "x", "1")

		assert.Less(t, time.Since(begin), 2*time.Second, "the client waited for its first attempt to time out")
	})
}

func TestNewClientOutlastsAnElectionWhileANodeIsDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
		c := dial(deadNode(t), electing)

		_, err := c.Set(t.Context(), "x", "1")

		assert.NoError(t, err)
	})
}

func TestRepeatedEndpointDoesNotHideTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, dead := newNode(t), deadNode(t)
		deadAgain := endpoint{"http://" + dead.addr, dead.cluster}
		c := dial(dead, deadAgain, node)

		_, err := c.Set(t.Context(), "x", "1")

		assert.NoError(t, err)
	})
}

func TestCallerMayChooseTheIdempotencyKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		put := client.Request{Method: "PUT", Path: "/v1/kv/x", Header: http.Header{"Idempotency-Key": {"order-7"}}}

		for _, want := range []string{"stored", "replayed"} {
			resp, err := c.Do(t.Context(), put)

			require.NoError(t, err)
			assert.Equal(t, want, resp.Header.Get("Dbdb-Idempotency"))
		}
	})
}

func TestClientLeavesAnotherProgramAtAnEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		c := dial(proxy(t, node, respond(200, "")), node)

		_, firstErr := c.List(t.Context(), "")
		_, secondErr := c.List(t.Context(), "")

		assert.ErrorContains(t, firstErr, "did not respond like a dbdb node")
		assert.NoError(t, secondErr)
	})
}

// With the same position, the next write would be rejected as stale too.
func TestWriteAfterAStalePositionFetchesANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var methods testkit.Buffer
		writes := onWrites(respond(504, "stale_position"), pass)
		c := dialThrough(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			fmt.Fprintln(&methods, r.Method)
			writes(w, r, node)
		})

		_, err := c.Set(t.Context(), "x", "1")
		require.ErrorIs(t, err, client.ErrOutcomeUnknown)
		set(t, c, "x", "2")

		// Each GET fetches a position, and each POST is a write.
		assert.Equal(t, []string{"GET", "POST", "GET", "POST"}, strings.Fields(methods.String()))
	})
}

// The write's position becomes stale during an outage. No attempt can have taken effect, so the client may replace it.
func TestWriteThatHadNoEffectGetsANewPosition(t *testing.T) {
	for name, outage := range map[string]func(t *testing.T, node endpoint) endpoint{
		"unsent":  func(t *testing.T, _ endpoint) endpoint { return deadNode(t) },
		"refused": func(t *testing.T, node endpoint) endpoint { return proxy(t, node, respond(503, "no_leader")) },
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			node := newNode(t)
			c, board := dialSwitched(node)
			old, err := c.Do(t.Context(), client.Request{Method: "PUT", Path: "/v1/kv/x"})
			require.NoError(t, err)
			set(t, dial(node), "other", "") // This write advances the cluster's position.
			evicting := proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
				if r.Header.Get("Dbdb-Position") == old.Header.Get("Dbdb-Position") {
					respond(504, "stale_position")(w, r, node)
					return
				}
				node.ServeHTTP(w, r)
			})
			board.takeOver(node.addr, outage(t, node))
			time.AfterFunc(5*time.Second, func() { board.takeOver(node.addr, evicting) })

			_, err = c.Set(t.Context(), "x", "2")

			assert.NoError(t, err)
		})
	}
}

// With a newer position, the cluster could overlook that it has already applied an earlier attempt.
func TestWriteWithAnUnknownOutcomeKeepsItsPositionHoweverOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		other := dial(node)
		positions := map[string]bool{}
		healed := time.Now().Add(10 * time.Second)
		lossy := proxy(t, node, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			positions[r.Header.Get("Dbdb-Position")] = true
			set(t, other, "other", "") // This write advances the cluster's position.
			if time.Now().Before(healed) {
				loseResponse(w, r, node)
			}
			node.ServeHTTP(w, r)
		}))

		set(t, dial(lossy), "x", "1")

		assert.Len(t, positions, 1, "all attempts must carry the same position")
	})
}

// A node's 503 promises that the write had no effect. A gateway's 503 does not, however similar it looks.
func Test503FromAGatewayLeavesTheOutcomeUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		for contentType, code := range map[string]string{
			"application/json":         "no_leader",
			"application/problem+json": "upstream_reset",
		} {
			gateway := proxy(t, node, onWrites(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
				w.Header().Set("Content-Type", contentType)
				w.WriteHeader(http.StatusServiceUnavailable)
				fmt.Fprintf(w, `{"code":%q,"detail":"try again"}`, code)
			}))

			_, err := dial(gateway).Set(t.Context(), "x", "1")

			assert.ErrorIs(t, err, client.ErrOutcomeUnknown, contentType)
		}
	})
}
