package nemesis

// This file has the clients of the drills in failover.go. These clients, the bystanders, use only the followers while
// the leader fails. They expect every request to succeed, although they never retry.

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
)

// bystanders is the state that the clients share.
type bystanders struct {
	stop            atomic.Bool
	firstUnexpected atomic.Pointer[history.Op] // the first request that got an unexpected response, or no response
}

// runBystanders keeps clients busy at every node but the leader, until inject returns. It returns the first request
// that did not get the expected response, or nil.
func (n *Nemesis) runBystanders(leader int, inject func()) *history.Op {
	const (
		clientsPerNode = 2
		headStart      = 400 * time.Millisecond // The clients run for this long before the fault.
	)
	var b bystanders
	var clients sync.WaitGroup
	for k := range clientsPerNode * n.Size {
		node := k % n.Size
		if node == leader {
			continue
		}
		c := n.NewHTTPClient(history.Failover, fmt.Sprint("bystander ", k+1), node, run.NodeTimeout)
		path := fmt.Sprint("/v1/kv/bystander/", k)
		clients.Go(func() { b.useKey(c, path) })
	}
	n.Sleep(headStart)
	inject()
	b.stop.Store(true)
	clients.Wait()
	return b.firstUnexpected.Load()
}

// useKey keeps reading, renewing and writing a key that no other client uses. Each write is a compare-and-swap, so a
// write that is applied twice gets an unexpected response too.
func (b *bystanders) useKey(c *run.HTTPClient, path string) {
	const pause = 20 * time.Millisecond
	lastWrite := c.Send(http.MethodPut, path+"?ttl=60", "")
	b.expect(lastWrite, http.StatusNoContent)
	for !b.stop.Load() && b.firstUnexpected.Load() == nil {
		ifUnchanged := http.Header{"If-Match": {lastWrite.Header.Get("ETag")}}
		switch { // A third of the requests are reads, and half of the rest are renewals.
		case run.OneIn(3):
			read := c.Send(http.MethodGet, path, "")
			b.expect(read, http.StatusOK)
		case run.OneIn(2):
			renewal := c.SendWith(ifUnchanged, http.MethodPost, path+"?renew=true", "")
			b.expect(renewal, http.StatusNoContent)
		default:
			lastWrite = c.SendWith(ifUnchanged, http.MethodPut, path+"?ttl=60", "")
			b.expect(lastWrite, http.StatusNoContent)
		}
		c.Sleep(pause)
	}
}

// expect records a response that does not have the given status, unless an earlier response was unexpected too.
func (b *bystanders) expect(resp run.Response, status int) {
	if resp.Status != status {
		unexpected := resp.As("%s → %d %s", resp.Text, resp.Status, resp.Code())
		b.firstUnexpected.CompareAndSwap(nil, &unexpected)
	}
}
