package partition

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"dbdb/httpapi/client"
)

// startStranger starts a node as a separate cluster, and returns a raw client for it. That cluster accepts the same
// tokens, as a staging cluster might.
func (r *run) startStranger(stranger *virtualNode) *httpClient {
	stranger.config.Bootstrap = true
	stranger.start()
	c := r.newHTTPClient("", "stranger's client", 0, nodeTimeout)
	c.addr = stranger.addr()
	r.await("another cluster starts", func() bool { return c.status().Ready })
	return c
}

// takeOverAddress is a drill in which another cluster gets the address of a node that is down. That affects each Go
// client that has discovered the address. The drill's own client is also cut off from all other nodes.
func takeOverAddress(n *nemesis, order []int) {
	stranger := n.virtual.newGuest("stranger", strangerHost)
	n.startStranger(stranger)
	defer stranger.kill()
	stop := n.virtual.startProxy(strangerAddr, stranger.addr(), n.checkStrangersResponse)
	defer stop()
	link := &clientLink{patient: true}
	c := n.connect(client.Config{Endpoints: []string{n.backend.addr(order[1])}}, link)
	defer c.Close()
	n.await("a client discovers all nodes", func() bool { return len(c.Endpoints()) == n.size })

	n.set(order[0], nodeState{down: true})
	n.takenOver.Store(new(n.backend.addr(order[0])))
	defer n.takenOver.Store(nil)
	link.sendTo(hostAddr(unusedHost))
	link.silence()
	ctx, cancel := context.WithTimeout(n.ctx, 3*time.Second)
	defer cancel()
	concurrently(3, func(k int) { // the proxy judges these calls
		switch k {
		case 0:
			_, _ = c.Get(ctx, lastingKey)
		case 1:
			_, _ = c.Set(ctx, "misdirected", "")
		default:
			_, _ = c.Lock(ctx, "misdirected lock", client.LockOptions{})
		}
	})
}

// checkStrangersResponse requires that the other cluster executes no write of a client, and receives no token.
func (r *run) checkStrangersResponse(resp *http.Response) {
	request := resp.Request
	served := r.event("another cluster", "%s %s → %d", request.Method, request.URL.RequestURI(), resp.StatusCode)
	r.checked(identity, 1)
	switch {
	case request.Method != http.MethodGet && resp.StatusCode < 300:
		r.violate(identity, "another cluster executed a client's request at an address that the client had discovered", served)
	case request.Header.Get("Authorization") != "":
		r.violate(identity, "a client sent its token to another cluster, at an address that it had discovered", served)
	}
}

// replaceCluster takes a lock, and then has another cluster replace the run's cluster at the holder's only
// address. There the same key has the same index, but another holder. The lock is taken at the start of the
// run, while indexes are small.
func replaceCluster(r *run) {
	const key, leaseTTL = "replaced", 5 * time.Second
	link := &clientLink{patient: true}
	c := r.newClientAt(r.backend.addr(0), link)
	defer c.Close()
	lease, err := c.Lock(r.ctx, key, client.LockOptions{TTL: leaseTTL, MaxWait: time.Second})
	if err != nil || lease.Token() > 100 {
		return
	}
	successor := r.virtual.successor
	rival := r.startStranger(successor)
	defer successor.kill()
	var taken response
	for index := uint64(0); index < lease.Token() && r.ctx.Err() == nil; {
		taken = rival.send(http.MethodPut, "/v1/kv/"+key+"?ttl=600", "the rival")
		index, _ = strconv.ParseUint(taken.header.Get("Dbdb-Index"), 10, 64) // a failed write has no index, and is retried
	}
	r.think(100 * time.Millisecond)

	link.sendTo(successor.addr())
	link.silence()
	replaced := r.event("nemesis", "another cluster replaces that of the lease with the token %d", lease.Token())
	r.sleep(leaseTTL)
	outlived := lease.Context().Err() == nil
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	_, fenced := c.Txn(ctx, lease.Check(), client.Set("guarded", ""))
	_ = lease.Release() // it may fail, since its cluster is gone
	after := rival.send(http.MethodGet, "/v1/kv/"+key, "")
	r.checked(identity, 1)
	switch {
	case r.ctx.Err() != nil:
	case outlived:
		r.violate(identity, fmt.Sprintf("a lease outlived its cluster by its TTL of %v: it renews another holder's key", leaseTTL), taken.op, replaced)
	case fenced == nil:
		r.violate(identity, "another holder's key passed a lease's check", taken.op, replaced)
	case after.status == http.StatusNotFound:
		r.violate(identity, "a release deleted another holder's key", taken.op, replaced, after.as("get → not found"))
	}
}
