package workload

// This file checks registrations. An instance of a service registers a key with the Go client, which then keeps
// renewing the key's TTL. dbdb makes three promises:
//
//   - A live instance keeps its key through any outage.
//   - The key of a dead instance expires.
//   - An instance never touches a key that has passed to another owner.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// instanceAddr is the value that every instance registers. Nothing connects to this address.
const instanceAddr = "10.0.0.7:80"

// registerInstances runs one instance that lives as long as the faults last, and a series of short-lived instances.
func registerInstances(env *run.Env) {
	var wg sync.WaitGroup
	wg.Go(func() { checkLiveInstance(env) })
	wg.Go(func() {
		inspector := env.NewHTTPClient(history.Registrations, "inspector", firstNode, time.Second)
		for n := 0; env.Running(); n++ {
			inspector.NextNode()
			checkShortLivedInstance(inspector, fmt.Sprint("instance/", n))
			env.Think(200 * time.Millisecond)
		}
	})
	wg.Wait()
}

// checkLiveInstance starts an instance, and reads its key at one node after another. The key must always exist with the
// same index. A new index would mean that the key had expired, and was registered again.
//
// No fault excuses an expiry. A key expires only under a leader that keeps its quorum for longer than the TTL. The
// instance can reach all nodes, so it can then also reach that leader.
func checkLiveInstance(env *run.Env) {
	const key = "instance/live"
	ttl := env.World.LeaseTTL(10 * time.Second) // A slow cluster gets a longer TTL.
	inst, isRegistered := startInstance(env, firstNode, key, ttl)
	defer inst.stop()
	observer := env.NewHTTPClient(history.Registrations, "observer", firstNode, time.Second)
	var first run.Response // the first successful read, with which all later reads must agree
	for isRegistered && env.Running() {
		observer.NextNode()
		resp := observer.Send(http.MethodGet, "/v1/kv/"+key, "")
		if resp.Outcome == history.Succeeded {
			resp.Op = resp.As("get %s → %d, index %s", key, resp.Status, etagOf(resp))
			if first.Status == noResponse {
				first = resp
			}
			env.Checked(history.Registrations, 1)
			if resp.Status == http.StatusNotFound || etagOf(resp) != etagOf(first) {
				env.Violate(verdict.NoProgress, history.Registrations, "a live instance lost its key", first.Op, resp.Op)
			}
		}
		env.Sleep(500 * time.Millisecond)
	}
}

// checkShortLivedInstance starts an instance, which then either dies or loses its key to another owner.
func checkShortLivedInstance(inspector *run.HTTPClient, key string) {
	inst, isRegistered := startInstance(inspector.Env, inspector.Node, key, shortTTL)
	defer inst.stop()
	if !isRegistered {
		return
	}
	if run.OneIn(2) {
		checkDeath(inspector, inst, key)
	} else {
		checkTakeover(inspector, inst, key)
	}
}

// checkDeath closes an instance's client, so that the instance can neither renew nor delete its key. The key must
// expire.
func checkDeath(inspector *run.HTTPClient, inst instance, key string) {
	inst.client.Close()
	// ttl.go checks the expiry. The instance's last renewal may still be in flight.
	orphan := expiringKey{client: inspector, name: key, mayStillBeExtended: true}
	orphan.awaitExpiry()
}

// checkTakeover overwrites an instance's key as another owner, and then stops the instance. The key must remain as the
// new owner wrote it. The new value equals the instance's value, so only the key's index shows the takeover.
func checkTakeover(newOwner *run.HTTPClient, inst instance, key string) {
	const newTTL = time.Minute
	path := "/v1/kv/" + key
	taken := newOwner.Send(http.MethodPut, fmt.Sprintf("%s?ttl=%.0f", path, newTTL.Seconds()), instanceAddr)
	newOwner.Sleep(rand.N(shortTTL)) // The instance may try to renew the key meanwhile.
	inst.stop()
	after := newOwner.Send(http.MethodGet, path, "")

	// The check needs both responses, and a key whose own TTL cannot have run out between them.
	mayHaveExpired := after.Return-taken.Call > newTTL
	if taken.Outcome != history.Succeeded || after.Outcome != history.Succeeded || mayHaveExpired {
		return
	}
	newOwner.Checked(history.Registrations, 1)
	if etagOf(after) != etagOf(taken) {
		summary := "an instance deleted or overwrote another owner's key"
		newOwner.Violate(verdict.WrongResult, history.Registrations, summary,
			taken.As("set %s → index %s", key, etagOf(taken)),
			after.As("get → %d, index %s", after.Status, etagOf(after)))
	}
}

// etagOf returns the ETag of a response, which is the key's index in quotes.
func etagOf(resp run.Response) string { return resp.Header.Get("ETag") }

// An instance stands for a process that has registered one key.
type instance struct {
	client *client.Client
	// stop ends the registration, and waits until Register has returned. It may be called again.
	stop func()
}

// startInstance calls Register on a new client, which tries the given node first. It waits for the first result of the
// registration, and reports whether that was a success. The caller must stop the instance in either case.
func startInstance(env *run.Env, node int, key string, ttl time.Duration) (inst instance, isRegistered bool) {
	ctx, cancel := context.WithCancel(env.Ctx)
	firstResult := make(chan error, 1)
	returned := make(chan struct{})
	onChange := func(err error) {
		select {
		case firstResult <- err:
		default: // Nobody reads the later results, and they must not block Register.
		}
	}
	c := env.NewClient(node, &run.ClientLink{NoHandicaps: true})
	go func() {
		defer close(returned)
		// An error is no violation, because the storage quota may reject the key.
		_ = c.Register(ctx, key, instanceAddr, client.RegisterOptions{TTL: ttl, OnChange: onChange})
	}()
	inst = instance{client: c, stop: func() {
		cancel()
		<-returned
		c.Close()
	}}
	select {
	case err := <-firstResult:
		return inst, err == nil
	case <-returned:
		return inst, false
	}
}
