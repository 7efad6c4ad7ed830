package latency

// This file times writes and locks through dbdb's Go client. Unlike a plain HTTP client, the Go client limits its calls
// in flight, retries, and may change its node. None of that may add delays in a healthy cluster.

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
)

// callTimeout ends a call of the Go client that would otherwise wait forever.
const callTimeout = 10 * time.Second

// GoClient adds calls of the Go client to a load. It makes no calls until one of its Start methods is called.
type GoClient struct {
	load     *Load
	client   *client.Client
	node     int           // the node that the client tries first
	mayMove  bool          // whether the client knows the other nodes too
	distance time.Duration // the time that is added to each of the client's round trips
}

// NewGoClient returns a client that uses only one node. Each of its round trips takes longer by distance.
func (l *Load) NewGoClient(node int, distance time.Duration) GoClient {
	link := newLink()
	link.Delay.Store(int64(distance))
	return GoClient{load: l, client: l.goClientAt(node, link), node: node, distance: distance}
}

// NewMovingGoClient returns a client that knows all nodes. If its first node has failed, the client can meet its bounds
// only if it finds another node, and stays there.
func (l *Load) NewMovingGoClient(first int) GoClient {
	return GoClient{load: l, client: l.NewClient(first, newLink()), node: first, mayMove: true}
}

// newLink returns the path between one Go client and the nodes. It injects no fault, and exempts the client from the
// handicaps that a run may give its clients, such as giving up early.
func newLink() *run.ClientLink { return &run.ClientLink{NoHandicaps: true} }

// goClientAt returns a Go client that uses only one node.
func (l *Load) goClientAt(node int, link *run.ClientLink) *client.Client {
	host := node + 1 // Hosts are numbered from 1.
	return l.NewClientAt(cluster.HostAddr(host), link)
}

// StartWrites times writes of small values.
func (c GoClient) StartWrites(perSecond int) {
	c.load.repeat(perSecond, func(m measurement, _ int) result {
		op := c.record("Set", func(ctx context.Context) error {
			_, err := c.client.Set(ctx, "timed/set", "")
			return err
		})
		if c.mayMove {
			// The client's node is unknown, so the bound is that of a follower, which is the longer bound.
			followerWork := m.smallWriteWork(anyFollower)
			return result{op: op, kind: kind{name: "writes of a Go client that knows all nodes", isWrite: true}, work: followerWork}
		}
		writeWork := c.withDistance(m.smallWriteWork(c.node))
		return result{op: op, kind: kind{name: "writes of the Go client", isWrite: true}, work: writeWork}
	})
}

// StartLocks times how soon a waiting Lock returns when another client releases the lock.
func (c GoClient) StartLocks() {
	const (
		locksPerSecond = 5
		holdTime       = time.Second // This is long enough for the Lock call to be waiting.
	)
	l := c.load
	holders := l.httpClients("holder")
	l.repeat(locksPerSecond, func(m measurement, number int) result {
		holder := holders[l.randomNode()]
		key := fmt.Sprint("locked/", number)
		holder.Send(http.MethodPut, l.path(key), "") // A lock is held for as long as its key exists.

		var release run.Response
		var locked history.Op
		var lease *client.Lease
		var calls sync.WaitGroup
		calls.Go(func() {
			l.Sleep(holdTime)
			release = holder.Send(http.MethodDelete, l.path(key), "")
		})
		calls.Go(func() {
			locked = c.record("Lock, timed from the release", func(ctx context.Context) (err error) {
				lease, err = c.client.Lock(ctx, l.prefix+key, client.LockOptions{})
				return err
			})
		})
		calls.Wait()
		if lease != nil {
			_ = lease.Release() // If the release fails, the key expires.
		}

		// The holder deletes the key. The waiter then learns from the leader that it is its turn, and writes the key.
		holderWork := m.smallWriteWork(holder.Node)
		waiterWork := c.withDistance(m.leaderWork(c.node).then(m.smallWriteWork(c.node)))
		locked.Call = release.Call // The time before the release does not count.
		return result{op: locked, kind: kind{name: "waits for a lock"}, work: holderWork.then(waiterWork)}
	})
}

// record makes a call with a timeout, and returns it as an operation. The operation's text is the description, followed
// by the call's error, if any.
func (c GoClient) record(description string, call func(context.Context) error) history.Op {
	ctx, cancel := context.WithTimeout(c.load.Ctx, callTimeout)
	defer cancel()
	var err error
	op := c.load.Record("Go client at "+history.NodeName(c.node), func() error {
		err = call(ctx)
		return err
	})
	if err != nil {
		return op.As("%s → %v", description, err)
	}
	return op.As("%s", description)
}

// withDistance adds the client's distance to each round trip between the client and its node.
func (c GoClient) withDistance(w work) work {
	w.distance = time.Duration(w.clientRoundTrips) * c.distance
	return w
}
