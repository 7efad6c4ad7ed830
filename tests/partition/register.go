package partition

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	liveRegisters = 6
	// registerUses bounds the history of one key, because checking it is NP-complete.
	registerUses = 120
	// finalReads bounds how many keys of one register are read again at the end of a long run.
	finalReads = 200
)

// clientTimeouts are those of each node's clients. The patient one sees whatever a node responds when it wakes
// up or is reconnected. The others keep sending requests during a fault.
var clientTimeouts = []time.Duration{nodeTimeout, time.Second, 300 * time.Millisecond}

// registers has raw HTTP clients at every node read and write the same few keys. Their writes also show when the
// cluster is available.
func registers(r *run) {
	var uses [liveRegisters]atomic.Int64
	histories := make([][]registerOp, r.size*len(clientTimeouts))
	concurrently(len(histories), func(k int) {
		c := registerClient{httpClient: r.newHTTPClient(linearizability, fmt.Sprint("client ", k+1), k%r.size, clientTimeouts[k/r.size]), id: k}
		for ; r.running(); r.think(time.Duration(r.size) * 6 * time.Millisecond) {
			register := rand.IntN(liveRegisters)
			c.use(fmt.Sprintf("r%d.%d", register, uses[register].Add(1)/registerUses))
		}
		if k < r.size { // the patient client of each node
			c.checkHealedNode(&uses)
		}
		histories[k] = c.history
	})
	r.registerOps = slices.Concat(histories...)
}

// checkRegisters returns the earliest violation in the histories of all keys, or nil.
func checkRegisters(ops []registerOp) (first *violation) {
	byKey := map[string][]registerOp{}
	for _, o := range ops {
		byKey[o.key] = append(byKey[o.key], o)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		v := cmp.Or(checkRegister(byKey[key]), checkIndexes(byKey[key]))
		if v != nil && (first == nil || v.At < first.At) {
			first = v
		}
	}
	return first
}

// checkIndexes requires the write of a value, and all reads of it, to report the same index. Compare-and-swap
// depends on that.
func checkIndexes(history []registerOp) *violation {
	first := map[string]registerOp{}
	for _, o := range history {
		if o.Outcome != succeeded || o.value == "" {
			continue
		}
		other, seen := first[o.value]
		if !seen {
			first[o.value] = o
		} else if o.index != other.index {
			summary := fmt.Sprintf("one value was reported with the indexes %d and %d", other.index, o.index)
			return &violation{Guarantee: linearizability, Summary: summary, At: max(o.Return, other.Return), Ops: []op{other.describe(), o.describe()}}
		}
	}
	return nil
}

type registerClient struct {
	*httpClient
	id      int
	history []registerOp
}

func (c *registerClient) use(key string) {
	value := fmt.Sprintf("%d-%d", c.id+1, len(c.history))
	switch choice := rand.IntN(100); {
	case choice < 45:
		c.get(key)
	case choice < 75:
		c.write(registerOp{kind: write, key: key, value: value}, fmt.Sprintf(`{"op":"set","key":%q,"value":%q}`, key, value))
	case choice < 80:
		c.write(registerOp{kind: write, key: key}, fmt.Sprintf(`{"op":"del","key":%q}`, key))
	default:
		if old := c.get(key); old.Outcome == succeeded {
			c.think(10 * time.Millisecond)
			c.write(registerOp{kind: swap, key: key, expected: old.value, value: value},
				fmt.Sprintf(`{"op":"set","key":%q,"value":%q,"if":%d}`, key, value, old.index))
		}
	}
}

// checkHealedNode requires the node to accept a write, and reads current and retired keys, whose last writes must
// not be lost either.
func (c *registerClient) checkHealedNode(uses *[liveRegisters]atomic.Int64) {
	mustSucceed := func(request func()) {
		for begin := c.now(); c.ctx.Err() == nil; {
			request()
			if last := c.history[len(c.history)-1]; last.Outcome == succeeded {
				return
			} else if c.overdue(begin, recoveryBound) {
				c.violate(progress, fmt.Sprintf("a node failed requests for %v after all faults were healed", recoveryBound), last.describe())
			}
		}
	}
	mustSucceed(func() {
		key, value := fmt.Sprint("final.", c.id+1), fmt.Sprintf("%d-%d", c.id+1, len(c.history))
		c.write(registerOp{kind: write, key: key, value: value}, fmt.Sprintf(`{"op":"set","key":%q,"value":%q}`, key, value))
	})
	for register := range uses {
		newest := uses[register].Load() / registerUses
		for k := newest; k >= 0; k -= 1 + newest/finalReads {
			mustSucceed(func() { c.get(fmt.Sprintf("r%d.%d", register, k)) })
		}
	}
}

func (c *registerClient) get(key string) registerOp {
	resp := c.send(http.MethodGet, "/get?key="+key, "")
	var found struct{ Data string }
	_ = json.Unmarshal([]byte(resp.body), &found) // the checker rejects a wrong value
	o := registerOp{op: resp.op, client: c.id, kind: read, key: key, value: found.Data}
	o.index, _ = strconv.ParseUint(strings.Trim(resp.header.Get("ETag"), `"`), 10, 64)
	c.add(o)
	return o
}

func (c *registerClient) write(o registerOp, body string) {
	resp := c.send(http.MethodPost, "/apply", body)
	o.op, o.client = resp.op, c.id
	o.index, _ = strconv.ParseUint(resp.header.Get("Dbdb-Index"), 10, 64)
	if resp.status == http.StatusPreconditionFailed {
		var problem struct{ Index uint64 }
		_ = json.Unmarshal([]byte(resp.body), &problem)
		o.kind, o.value, o.index = conflict, "", problem.Index
	}
	resp.Text = "write " + o.key
	c.availability.wrote(c.node, resp)
	c.add(o)
}

func (c *registerClient) add(o registerOp) {
	c.addSample(o.op, false)
	c.history = append(c.history, o)
}
