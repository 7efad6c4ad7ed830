package workload

// This file checks that a write with an idempotency key takes effect once, however late a copy of it arrives.
//
// The workload sends such keyed writes, and repeats earlier writes at other nodes, as a proxy or a client that wakes up
// might. Each copy must get the first copy's result, or an error. Some copies are so late that the cluster has
// forgotten that result. The cluster recognizes them by their position, which is a log index that was committed before
// the write's first attempt (see doc.go).

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// A keyedWrite is a request that can be sent many times, with the first result that it got.
type keyedWrite struct {
	header   http.Header // has the idempotency key and the position
	body     string
	isForged bool         // The cluster cannot have issued the position, so it must reject the write.
	first    run.Response // Its Status is noResponse until a copy gets a result.
}

// sendLateCopies sends new writes and copies of earlier writes in equal shares, each to the next node.
func sendLateCopies(env *run.Env) {
	c := env.NewHTTPClient(history.ExactlyOnce, "repeater", firstNode, time.Second)
	var writes []*keyedWrite
	for env.Running() {
		c.NextNode()
		if len(writes) > 0 && run.OneIn(2) {
			pickRecent(writes).sendAndCheck(c)
		} else {
			// The response to a scan has a current position, unless the scan fails.
			scan := c.Send(http.MethodGet, "/v1/kv?limit=1&values=false", "")
			if position := scan.Header.Get("Dbdb-Position"); position != "" {
				w := newKeyedWrite(len(writes), position)
				writes = append(writes, w)
				w.sendAndCheck(c)
			}
		}
		env.Think(10 * time.Millisecond)
	}
}

// pickRecent returns one of the last 128 writes. The newer a write is, the likelier it is picked.
func pickRecent(writes []*keyedWrite) *keyedWrite {
	candidates := pick(1, 2, 4, 8, 16, 32, 64, 128) // how many of the newest writes may be picked
	age := rand.IntN(min(len(writes), candidates))
	return writes[len(writes)-1-age]
}

// newKeyedWrite draws a write for which a second execution would show. A few writes get a forged position.
func newKeyedWrite(number int, position string) *keyedWrite {
	const (
		// The create fails while the key exists. A second execution after the delete would succeed.
		createContended = `{"op":"set","key":"keyed/contended","value":"","if":0}`
		deleteContended = `{"op":"del","key":"keyed/contended"}`
		// With so many keys, each is rarely overwritten. Its index then exposes a node that applied a copy.
		quietKeys  = 60
		forgeOneIn = 20
	)
	setQuiet := fmt.Sprintf(`{"op":"set","key":"keyed/%d","value":""}`, number%quietKeys)
	w := &keyedWrite{body: pick(createContended, deleteContended, setQuiet, setQuiet)}

	clusterID, index, _ := strings.Cut(position, "-")
	forgeries := []string{
		"00000000-" + index,                // from another cluster
		clusterID + "-" + index + "000000", // from the future
	}
	draw := rand.IntN(forgeOneIn * len(forgeries)) // This decides both whether to forge, and how.
	if draw < len(forgeries) {
		position = forgeries[draw]
		w.isForged = true
	}
	w.header = run.IdempotencyKey()
	w.header.Set("Dbdb-Position", position)
	return w
}

// sendAndCheck sends one more copy of the write. It keeps the first result, and requires every later result to be
// the same. A forged write must get no result at all.
func (w *keyedWrite) sendAndCheck(c *run.HTTPClient) {
	resp := c.SendWith(w.header, http.MethodPost, "/apply", w.body)
	if resp.Outcome != history.Succeeded {
		// A fault may fail any copy, and the cluster may reject an old position. A failed condition, in contrast, is a
		// result like any other, so its Outcome is Succeeded.
		return
	}
	index := resp.Header.Get("Dbdb-Index")
	resp.Op = resp.As("%s at position %s → %d, index %s, %s",
		w.body, w.header.Get("Dbdb-Position"), resp.Status, index, resp.Header.Get("Dbdb-Idempotency"))

	c.Checked(history.ExactlyOnce, 1)
	switch {
	case w.isForged:
		summary := "a write was executed although its position is from the future, or from another cluster"
		c.Violate(verdict.WrongResult, history.ExactlyOnce, summary, resp.Op)
	case w.first.Status == noResponse:
		w.first = resp
	case resp.Status != w.first.Status || index != w.first.Header.Get("Dbdb-Index"):
		c.Recorded.AppliedTwice.Store(true)
		summary := "two copies of a keyed write got different results"
		c.Violate(verdict.WrongResult, history.ExactlyOnce, summary, w.first.Op, resp.Op)
	}
}
