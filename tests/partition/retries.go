package partition

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// keyedWrite is a request with an idempotency key and a position, and its first result.
type keyedWrite struct {
	header  http.Header
	body    string
	first   response
	invalid bool // the cluster cannot have issued its position
}

// sendLateCopies sends keyed writes, and repeats earlier ones at other nodes, as a proxy or a client that wakes up
// might. Some copies are so late that the cluster has evicted their results.
func sendLateCopies(r *run) {
	c := r.newHTTPClient(exactlyOnce, "repeater", 0, time.Second)
	var writes []*keyedWrite
	for ; r.running(); r.think(10 * time.Millisecond) {
		c.nextNode()
		if len(writes) > 0 && oneIn(2) {
			age := mathrand.IntN(min(len(writes), 1<<mathrand.IntN(8)))
			writes[len(writes)-1-age].send(c)
			continue
		}
		position := c.send(http.MethodGet, "/v1/kv?limit=1&values=false", "").header.Get("Dbdb-Position")
		if position != "" {
			w := newKeyedWrite(len(writes), position)
			writes = append(writes, w)
			w.send(c)
		}
	}
}

func newKeyedWrite(number int, position string) *keyedWrite {
	w := &keyedWrite{}
	switch mathrand.IntN(4) {
	case 0: // it may fail now, and would succeed after a later delete
		w.body = `{"op":"set","key":"keyed/contended","value":"","if":0}`
	case 1:
		w.body = `{"op":"del","key":"keyed/contended"}`
	default: // the key is rarely overwritten, so its index exposes a node that applied a duplicate
		w.body = fmt.Sprintf(`{"op":"set","key":"keyed/%d","value":""}`, number%60)
	}
	cluster, index, _ := strings.Cut(position, "-")
	switch mathrand.IntN(40) {
	case 0:
		position, w.invalid = "00000000-"+index, true
	case 1:
		position, w.invalid = cluster+"-"+index+"000000", true
	}
	w.header = idempotencyKey()
	w.header.Set("Dbdb-Position", position)
	return w
}

// idempotencyHeader is in lower case, or net/http would resend the request.
const idempotencyHeader = "idempotency-key"

// idempotencyKey returns a header with a new key.
func idempotencyKey() http.Header { return http.Header{idempotencyHeader: {rand.Text()}} }

// send sends one more copy, which must get the first result, or none.
func (w *keyedWrite) send(c *httpClient) {
	resp := c.sendWith(w.header, http.MethodPost, "/apply", w.body)
	if resp.Outcome != succeeded {
		return
	}
	index, deduplication := resp.header.Get("Dbdb-Index"), resp.header.Get("Dbdb-Idempotency")
	resp.op = resp.as("%s at position %s → %d, index %s, %s", w.body, w.header.Get("Dbdb-Position"), resp.status, index, deduplication)
	c.checked(exactlyOnce, 1)
	switch {
	case w.invalid:
		c.violate(exactlyOnce, "a write was executed although its position is from the future, or from another cluster", resp.op)
	case w.first.status == 0:
		w.first = resp
	case resp.status != w.first.status || index != w.first.header.Get("Dbdb-Index"):
		c.violate(exactlyOnce, "two copies of a keyed write got different results", w.first.op, resp.op)
	}
}
