package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/dbdbtest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func keyed(key string) func(*http.Request) { return header("Idempotency-Key", key) }

func (n node) position() string {
	return send(n, "GET", "/v1/kv?limit=1", "").Header().Get("Dbdb-Position")
}

func TestEveryWriteIsReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for _, r := range [][3]string{{"POST", "/apply", setX}, {"PUT", "/v1/kv/x?ttl=60", "1"}, {"DELETE", "/v1/kv/x", ""}} {
			first := send(n, r[0], r[1], r[2], keyed("k"))
			assert.Equal(t, "stored", first.Header().Get("Dbdb-Idempotency"), "another write with the same key is no retry")
			n.put("x", "newer")
			again := send(n, r[0], r[1], r[2], keyed(`"k"`))
			assert.Equal(t, "replayed", again.Header().Get("Dbdb-Idempotency"))
			assert.Equal(t, first.Code, again.Code)
			assert.Equal(t, first.Header().Get("Dbdb-Index"), again.Header().Get("Dbdb-Index"))
			assert.Equal(t, "newer", n.get("/v1/kv/x"))
		}
	})
}

func TestFailedPreconditionIsReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		const create = `{"op":"set","key":"x","value":"late","if":0}`
		n.put("x", "taken")
		first := send(n, "POST", "/apply", create, keyed("k"))
		send(n, "DELETE", "/v1/kv/x", "")
		again := send(n, "POST", "/apply", create, keyed("k"))
		assert.Equal(t, 412, again.Code)
		assert.Equal(t, first.Body, again.Body)
		assert.Equal(t, "replayed", again.Header().Get("Dbdb-Idempotency"))
	})
}

func TestRetryIsReplayedAtAnotherNodeAfterRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dbdbtest.NewVirtual(t, 3)
		require.Equal(t, 200, send(nodeOf(t, c, 0), "POST", "/apply", setX, keyed("k")).Code)
		for _, n := range c.Nodes {
			n.Stop()
		}
		c.Nodes[1].Start()
		c.Nodes[2].Start()
		c.Leader()
		again := send(nodeOf(t, c, 1), "POST", "/apply", setX, keyed("k"))
		assert.Equal(t, "replayed", again.Header().Get("Dbdb-Idempotency"), again.Body)
	})
}

func TestPositionOfAnotherClusterIsNotProposed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		require.Equal(t, 200, send(n, "POST", "/apply", setX, keyed("a"), header("Dbdb-Position", n.position())).Code)
		defer n.assertLogEndsAt(n.Status().LastIndex)
		requireProblem(t, send(n, "POST", "/apply", setX, keyed("b"), header("Dbdb-Position", "0bad0bad-1")).Result(), 504, "stale_position")
	})
}

// A stale position would end the client's retries with an unknown outcome, although another node can serve them.
func TestNodeWithoutAClusterDoesNotCallAPositionStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dbdbtest.NewVirtualUnstarted(t, 2)
		c.Nodes[0].Start()

		w := send(nodeOf(t, c, 0), "POST", "/apply", setX, keyed("k"), header("Dbdb-Position", "3f2a0000-1"))

		requireProblem(t, w.Result(), 503, "not_member")
	})
}

func TestPositionOutsideTheWindowIsAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		w := send(n, "POST", "/apply", setX, keyed("k"), header("Dbdb-Position", n.Status().Cluster[:8]+"-999"))
		requireProblem(t, w.Result(), 504, "stale_position")
		assert.Zero(t, n.Status().Keys)
	})
}

func TestStaleScanOffersNoPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		assert.NotEmpty(t, n.position())
		assert.Empty(t, send(n, "GET", "/v1/kv?consistency=stale", "").Header().Get("Dbdb-Position"))
	})
}

func TestMalformedIdempotencyHeadersChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		defer n.assertLogEndsAt(n.Status().LastIndex)
		for _, h := range []http.Header{
			{"Idempotency-Key": {""}},
			{"Idempotency-Key": {`""`}},
			{"Idempotency-Key": {strings.Repeat("k", 129)}},
			{"Idempotency-Key": {"a", "b"}},
			{"Dbdb-Position": {n.position()}},
			{"Idempotency-Key": {"k"}, "Dbdb-Position": {""}},
			{"Idempotency-Key": {"k"}, "Dbdb-Position": {"17"}},
			{"Idempotency-Key": {"k"}, "Dbdb-Position": {n.position(), n.position()}},
		} {
			requireProblem(t, send(n, "POST", "/apply", setX, func(r *http.Request) { r.Header = h }).Result(), 400, "invalid_idempotency")
		}
	})
}

func TestRetryOfChecksIsEvaluatedAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		const checks = `[{"op":"check","key":"x","if":0},{"op":"check","key":"y","if":0}]`
		first := send(n, "POST", "/apply", checks, keyed("k"), header("Dbdb-Position", n.position()))
		assert.Equal(t, 200, first.Code)
		assert.Equal(t, "ignored", first.Header().Get("Dbdb-Idempotency"))
		n.put("x", "1")
		assert.Equal(t, 412, send(n, "POST", "/apply", checks, keyed("k"), header("Dbdb-Position", "0bad0bad-1")).Code)
		assert.Equal(t, 400, send(n, "POST", "/apply", checks, keyed("k"), header("Dbdb-Position", "17")).Code)
	})
}

func TestStalePositionCountsAsAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for _, position := range []string{"0bad0bad-1", n.Status().Cluster[:8] + "-999"} {
			require.Equal(t, 504, send(n, "POST", "/apply", setX, keyed("k"), header("Dbdb-Position", position)).Code)
		}
		for _, line := range []string{"dbdb_unknown_outcomes_total 2", "dbdb_refused_total 0", "dbdb_write_seconds_count 0"} {
			assert.Contains(t, n.get("/metrics"), "\n"+line+"\n")
		}
	})
}
