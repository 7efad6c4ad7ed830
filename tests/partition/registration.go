package partition

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"dbdb/httpapi/client"
)

// registerInstances runs one service instance that lives as long as the run, and a series of short-lived ones.
func registerInstances(r *run) {
	var both sync.WaitGroup
	both.Go(func() { stayListed(r) })
	both.Go(func() {
		inspector := r.newHTTPClient(registrations, "inspector", 0, time.Second)
		for n := 0; r.running(); n++ {
			inspector.nextNode()
			endInstance(inspector, fmt.Sprint("instance/", n))
			r.think(200 * time.Millisecond)
		}
	})
	both.Wait()
}

// instance is a process that registers one key.
type instance struct {
	client *client.Client
	// stop ends the registration, and waits until Register has returned.
	stop func()
}

const instanceAddr = "10.0.0.7:80"

// startInstance reports whether the instance was listed before its registration or the faults ended.
func (r *run) startInstance(first int, key string, ttl time.Duration) (in instance, listed bool) {
	ctx, cancel := context.WithCancel(r.ctx)
	changed, returned := make(chan error, 1), make(chan struct{})
	options := client.RegisterOptions{TTL: ttl, OnChange: func(err error) {
		select {
		case changed <- err:
		default:
		}
	}}
	c := r.newClient(first, &clientLink{patient: true})
	go func() {
		defer close(returned)
		_ = c.Register(ctx, key, instanceAddr, options) // the quota may reject it
	}()
	in = instance{client: c, stop: func() {
		cancel()
		<-returned
		c.Close()
	}}
	select {
	case err := <-changed:
		return in, err == nil
	case <-returned:
		return in, false
	}
}

// stayListed requires a live instance to keep its key, whatever the faults. A key expires only under a leader that
// keeps its quorum for longer than the TTL, and an instance that reaches all nodes then also reaches that leader.
func stayListed(r *run) {
	const key = "instance/live"
	in, listed := r.startInstance(0, key, r.world.leaseTTL(10*time.Second))
	defer in.stop()
	c := r.newHTTPClient(registrations, "observer", 0, time.Second)
	var first response
	for ; listed && r.running(); r.sleep(500 * time.Millisecond) {
		c.nextNode()
		resp := c.send(http.MethodGet, "/v1/kv/"+key, "")
		if resp.Outcome != succeeded {
			continue
		}
		resp.op = resp.as("get %s → %d, index %s", key, resp.status, resp.header.Get("ETag"))
		if first.status == 0 {
			first = resp
		}
		r.checked(registrations, 1)
		if resp.status == http.StatusNotFound || resp.header.Get("ETag") != first.header.Get("ETag") {
			r.violate(registrations, "a live instance lost its key", first.op, resp.op)
		}
	}
}

// endInstance starts an instance, which then either dies, or loses its key to another owner.
func endInstance(c *httpClient, key string) {
	in, listed := c.startInstance(c.node, key, ttl)
	defer in.stop()
	if !listed {
		return
	}
	if oneIn(2) {
		in.client.Close()
		dead := expiringKey{httpClient: c, name: key, uncertain: true} // a renewal may be on its way
		dead.awaitExpiry()
		return
	}
	path := "/v1/kv/" + key
	taken := c.send(http.MethodPut, path+"?ttl=60", instanceAddr) // an equal value does not make the key the instance's
	c.sleep(rand.N(ttl))
	in.stop()
	after := c.send(http.MethodGet, path, "")
	if taken.Outcome != succeeded || after.Outcome != succeeded || after.Return-taken.Call > time.Minute {
		return
	}
	c.checked(registrations, 1)
	if after.header.Get("ETag") != taken.header.Get("ETag") {
		c.violate(registrations, "an instance deleted or overwrote another owner's key",
			taken.as("set %s → index %s", key, taken.header.Get("ETag")), after.as("get → %d, index %s", after.status, after.header.Get("ETag")))
	}
}
