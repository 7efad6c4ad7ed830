package client_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"time"

	"dbdb/httpapi/client"
)

// This file lists the calls for TestEveryCallMeetsEveryEnding. That test cuts each call short with each ending, such as
// a cancellation or an outage, at several moments. One such combination is a cell.

// endingCall describes one call of the client. The call works on its cell's key. The key starts with the value "old",
// unless prepare is set, and a write sets it to "new".
type endingCall struct {
	name    string
	methods []string // the public methods that the row covers
	moments []endingMoment
	prepare func(ctx context.Context, c *endingCell) error
	run     func(ctx context.Context, c *endingCell) error
	// effect reports whether the call's write was applied, given the key's value, or "" for an absent key. It is nil
	// for a read.
	effect func(value string) bool

	// The remaining fields hold what the client's documentation promises for this call.
	cleanup        time.Duration // how long the call may clean up before it returns
	limit          time.Duration // the call's own time limit, which is independent of RetryTimeout
	patience       time.Duration // how long the call waits for data before it suspects a fault
	hasOneAttempt  bool          // the call does not fail over
	takesNoContext bool
	isLock         bool // an unknown outcome also matches ErrUnavailable
	isRegistration bool // the key must be gone in the end, whatever the call returns
}

// methodsWithoutRequest send no request, so they need no row in endingCalls. Close is tested as an ending.
var methodsWithoutRequest = []string{
	"Client.Close", "Client.Endpoints",
	"Lease.Context", "Lease.Remaining", "Lease.RenewalError", "Lease.Renewed", "Lease.Token",
}

// errNoVerdict is what a row returns if its call has neither succeeded nor failed.
var errNoVerdict = errors.New("no verdict")

const (
	// endingShortTTL is the TTL of the key whose expiry a watch or a Lock call waits for.
	endingShortTTL = 2 * time.Second
	// A watch reconnects after endingWatchSilence without data. Lock abandons a long poll after endingPollTime.
	endingWatchSilence = 8 * time.Second
	endingPollTime     = 4 * time.Second
	// Lock returns at most endingLockGrace after MaxWait. It spends up to endingLockCleanup of that time on leaving the
	// queue or deleting its key.
	endingLockGrace   = 4 * time.Second
	endingLockCleanup = time.Second
	// Register waits 500 ms for a write in flight, and then takes up to 5 s to delete its key.
	endingRegisterCleanup = 500*time.Millisecond + 5*time.Second
	// endingRegisterTime is when the test stops a registration, which would otherwise outlast any outage.
	endingRegisterTime = 3 * time.Second
)

var endingCalls = []endingCall{{
	name: "Get", methods: []string{"Client.Get"}, moments: momentsOfRead,
	run: func(ctx context.Context, c *endingCell) error {
		e, err := c.client.Get(ctx, c.key)
		return cmp.Or(err, expectOldValue(e))
	},
}, {
	name: "List", methods: []string{"Client.List"}, moments: momentsOfRead,
	run: func(ctx context.Context, c *endingCell) error {
		entries, err := c.client.List(ctx, c.key)
		return cmp.Or(err, expectOldValue(entries...))
	},
}, {
	name: "Page", methods: []string{"Client.Page"}, moments: momentsOfRead,
	run: func(ctx context.Context, c *endingCell) error {
		entries, _, err := c.client.Page(ctx, client.PageOptions{Prefix: c.key})
		return cmp.Or(err, expectOldValue(entries...))
	},
}, {
	name: "Set", methods: []string{"Client.Set"}, moments: momentsOfWrite, effect: hasNewValue,
	run: func(ctx context.Context, c *endingCell) error {
		_, err := c.client.Set(ctx, c.key, "new")
		return err
	},
}, {
	name: "Delete", methods: []string{"Client.Delete"}, moments: momentsOfWrite, effect: hasNoValue,
	run: func(ctx context.Context, c *endingCell) error {
		_, err := c.client.Delete(ctx, c.key)
		return err
	},
}, {
	// If this write were applied twice, its own precondition would fail.
	name: "Txn under a lease", methods: []string{"Client.Txn", "Lease.Check"},
	moments: momentsOfWrite, effect: hasNewValue,
	prepare: func(ctx context.Context, c *endingCell) error { return c.holdLock(ctx, c.key+"lock") },
	run: func(ctx context.Context, c *endingCell) error {
		_, err := c.client.Txn(ctx, c.lease.Check(), client.Set(c.key, "new").If(0))
		return err
	},
}, {
	name: "Update", methods: []string{"Client.Update", "Tx.Set", "Tx.SetWithTTL", "Tx.Delete"},
	moments: momentsOfWrite, effect: hasNewValue,
	run: func(ctx context.Context, c *endingCell) error {
		return c.client.Update(ctx, func(tx *client.Tx) error {
			e, err := tx.Get(c.key)
			tx.Set(c.key, "new")
			tx.SetWithTTL(c.key+"brief", "new", time.Hour)
			tx.Delete(c.key + "absent")
			return cmp.Or(err, expectOldValue(e))
		})
	},
}, {
	// The commit only checks the two reads, so it is a write without an effect.
	name: "Update that only reads", methods: []string{"Tx.Get"}, moments: momentsOfWrite,
	run: func(ctx context.Context, c *endingCell) error {
		return c.client.Update(ctx, func(tx *client.Tx) error {
			e, err := tx.Get(c.key)
			if err != nil {
				return err
			}
			_, _ = tx.Get(c.key + "absent") // Update must notice a failure by itself
			return expectOldValue(e)
		})
	},
}, {
	name: "Do GET", methods: []string{"Client.Do"}, moments: momentsOfRead,
	run: func(ctx context.Context, c *endingCell) error {
		resp, err := c.client.Do(ctx, client.Request{Path: "/v1/kv/" + c.key})
		return cmp.Or(err, expectOldValue(client.Entry{Value: string(resp.Body)}))
	},
}, {
	name: "Do PUT", methods: []string{"Client.Do"}, moments: momentsOfWrite, effect: hasNewValue,
	run: func(ctx context.Context, c *endingCell) error {
		_, err := c.client.Do(ctx, client.Request{Method: http.MethodPut, Path: "/v1/kv/" + c.key, Body: []byte("new")})
		return err
	},
}, {
	name: "Send GET", methods: []string{"Client.Send"}, moments: momentsOfRead, hasOneAttempt: true,
	run: func(ctx context.Context, c *endingCell) error {
		return c.send(ctx, client.Request{Path: "/v1/kv/" + c.key})
	},
}, {
	name: "Send PUT", methods: []string{"Client.Send"},
	moments: momentsOfWrite, effect: hasNewValue, hasOneAttempt: true,
	run: func(ctx context.Context, c *endingCell) error {
		return c.send(ctx, client.Request{Method: http.MethodPut, Path: "/v1/kv/" + c.key, Body: []byte("new")})
	},
}, {
	name: "Open", methods: []string{"Client.Open"}, moments: momentsOfRead,
	run: func(ctx context.Context, c *endingCell) error {
		body, err := c.client.Open(ctx, "/v1/kv/"+c.key)
		if err == nil {
			body.Close()
		}
		return err
	},
}, {
	name: "Read of Open's body", moments: momentsOfWait, prepare: setExpiringKey,
	run: readBodyUntilDeletion, patience: endingSilence, hasOneAttempt: true,
}, {
	name: "Watch", methods: []string{"Client.Watch"},
	moments: momentsOfWatch, prepare: setExpiringKey, patience: endingWatchSilence,
	run: func(ctx context.Context, c *endingCell) error { return watchUntilDeletion(c.client.Watch(ctx, c.key)) },
}, {
	name: "WatchKey", methods: []string{"Client.WatchKey"},
	moments: momentsOfWatch, prepare: setExpiringKey, patience: endingWatchSilence,
	run: func(ctx context.Context, c *endingCell) error {
		return watchUntilDeletion(c.client.WatchKey(ctx, c.key))
	},
}, {
	name: "Lock", methods: []string{"Client.Lock"}, moments: momentsOfWrite, prepare: leaveKeyAbsent, effect: hasNewValue,
	run: lockWithMaxWait(0), isLock: true, cleanup: endingLockCleanup,
}, {
	name: "Lock behind a holder", moments: momentsOfWait, prepare: setExpiringKey, effect: hasNewValue,
	run: lockWithMaxWait(0), isLock: true, cleanup: endingLockCleanup, patience: endingPollTime,
}, {
	name: "Lock with MaxWait behind a holder", moments: momentsOfWait, prepare: setExpiringKey, effect: hasNewValue,
	run:    lockWithMaxWait(3 * time.Second),
	isLock: true, cleanup: endingLockCleanup, limit: 3*time.Second + endingLockGrace,
}, {
	name: "Lock with MaxWait", moments: momentsOfWrite, prepare: leaveKeyAbsent, effect: hasNewValue,
	run:    lockWithMaxWait(time.Millisecond),
	isLock: true, cleanup: endingLockCleanup, limit: time.Millisecond + endingLockGrace,
}, {
	name: "TryLock", methods: []string{"Client.TryLock"},
	moments: momentsOfWrite, prepare: leaveKeyAbsent, effect: hasNewValue,
	run: func(ctx context.Context, c *endingCell) error {
		_, err := c.client.TryLock(ctx, c.key, client.LockOptions{Value: "new", TTL: time.Hour})
		return err
	},
	isLock: true, cleanup: endingLockCleanup,
}, {
	name: "Release", methods: []string{"Lease.Release"}, moments: momentsOfWrite, effect: hasNoValue,
	prepare:        func(ctx context.Context, c *endingCell) error { return c.holdLock(ctx, c.key) },
	run:            func(_ context.Context, c *endingCell) error { return c.lease.Release() },
	takesNoContext: true, limit: 5 * time.Second,
}, {
	name: "Register", methods: []string{"Client.Register"}, moments: append(momentsOfWrite, whileWaiting),
	prepare: leaveKeyAbsent, effect: hasNewValue, run: registerBriefly,
	isRegistration: true, cleanup: endingRegisterCleanup, limit: endingRegisterTime + endingRegisterCleanup,
}}

func hasNewValue(value string) bool { return value == "new" }
func hasNoValue(value string) bool  { return value == "" }

func expectOldValue(entries ...client.Entry) error {
	if len(entries) != 1 || entries[0].Value != "old" {
		return fmt.Errorf("the call read %v", entries)
	}
	return nil
}

func setOldValue(ctx context.Context, c *endingCell) error {
	_, err := c.scene.observer.Set(ctx, c.key, "old")
	return err
}

func setExpiringKey(ctx context.Context, c *endingCell) error {
	_, err := c.scene.observer.Txn(ctx, client.Set(c.key, "old").WithTTL(endingShortTTL))
	return err
}

func leaveKeyAbsent(context.Context, *endingCell) error { return nil }

// holdLock takes a lock. Its TTL outlasts the test, so only a release can delete the key.
func (c *endingCell) holdLock(ctx context.Context, key string) (err error) {
	c.lease, err = c.client.TryLock(ctx, key, client.LockOptions{TTL: time.Hour})
	return err
}

// send calls Send with the client's last address, which is the discovered address if there is one. Send returns no
// error for an error status, so send returns errNoVerdict then.
func (c *endingCell) send(ctx context.Context, r client.Request) error {
	nodes := c.client.Endpoints()
	resp, err := c.client.Send(ctx, nodes[len(nodes)-1], r)
	if err == nil && resp.Status >= 300 {
		return errNoVerdict
	}
	return err
}

func readBodyUntilDeletion(ctx context.Context, c *endingCell) error {
	body, err := c.client.Open(ctx, "/v1/kv?watch=true&key="+c.key)
	if err != nil {
		return err
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	for lines.Scan() {
		if strings.Contains(lines.Text(), `"deleted":true`) {
			return nil
		}
	}
	return cmp.Or(lines.Err(), errNoVerdict) // A node without a quorum closes its watches without an error.
}

func watchUntilDeletion(batches iter.Seq2[client.Batch, error]) error {
	cache := map[string]string{}
	for batch, err := range batches {
		batch.ApplyTo(cache)
		if err != nil || len(cache) == 0 {
			return err
		}
	}
	return errors.New("the watch stopped without an error")
}

func lockWithMaxWait(maxWait time.Duration) func(context.Context, *endingCell) error {
	return func(ctx context.Context, c *endingCell) error {
		_, err := c.client.Lock(ctx, c.key, client.LockOptions{Value: "new", TTL: time.Hour, MaxWait: maxWait})
		return err
	}
}

// registerBriefly runs Register for at most endingRegisterTime. It returns errNoVerdict if Register ran that long.
func registerBriefly(ctx context.Context, c *endingCell) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	timer := time.AfterFunc(endingRegisterTime, stop)
	err := c.client.Register(running, c.key, "new", client.RegisterOptions{TTL: endingShortTTL})
	if !timer.Stop() && ctx.Err() == nil && err == context.Canceled {
		return errNoVerdict
	}
	return err
}
