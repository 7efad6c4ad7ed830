package workload

// This file checks the Go client's errors when an HTTP gateway stands between the client and a node. The client makes
// two promises:
//
//   - An error never says that an applied write had no effect, whatever the gateway responds.
//   - A write that waits long for its first attempt gets a new position.
//
// A position is a log index that was committed before the write's first attempt. The cluster remembers only recent
// writes, so it cannot tell whether a write with an old position is a retry. It rejects that write, and the outcome is
// then unknown.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

const (
	gatewayKey = "gateway"
	// outdatedPositionAge is just above the usual age at which the client replaces the position of an unsent write.
	outdatedPositionAge = 2500 * time.Millisecond
)

// A gatewayUser writes one key through the gateway.
type gatewayUser struct {
	*run.Env // the run, which has the clock and takes the verdicts

	client    *client.Client  // knows only the gateway's address
	inspector *run.HTTPClient // talks directly to the node behind the gateway
}

// useGateway checks one of the two promises in each round, with the gateway in front of the next node.
func useGateway(env *run.Env) {
	u := gatewayUser{
		Env:       env,
		inspector: env.NewHTTPClient(history.Errors, "inspector", firstNode, time.Second),
		client:    env.NewClientAt(cluster.GatewayAddr, &run.ClientLink{NoHandicaps: true}),
	}
	for round := 0; env.Running(); round++ {
		u.inspector.NextNode()
		if run.OneIn(2) {
			u.loseResponses(fmt.Sprint("value ", round))
		} else {
			u.writeWhileOffline()
		}
		env.Think(300 * time.Millisecond)
	}
}

// loseResponses has the gateway pass writes on, but replace each response with a 503 that resembles a node's. A node's
// 503 means that the write had no effect. The client must not draw that conclusion from the gateway's 503.
func (u gatewayUser) loseResponses(value string) {
	const body = `{"code":"upstream_reset","detail":"try again"}`
	contentType := "application/json"
	if run.OneIn(2) {
		contentType = "application/problem+json"
	}
	stopGateway := u.startGateway(func(resp *http.Response) {
		isWrite := resp.Request.Method != http.MethodGet
		if isWrite {
			clear(resp.Header)
			cluster.ReplaceResponse(resp, http.StatusServiceUnavailable, contentType, body)
		}
	})
	defer stopGateway()

	timeout := rand.N(time.Second) // The client retries until its timeout, so the call ends at a random point.
	write := u.set(value, timeout)
	read := u.inspector.Send(http.MethodGet, keyPath(gatewayKey), "")
	if read.Outcome != history.Succeeded {
		return
	}

	u.Checked(history.Errors, 1)
	if write.Outcome == history.Failed && read.Body == value {
		summary := "a write was applied, and its error says that it had no effect"
		u.Violate(verdict.WrongResult, history.Errors, summary, write, read.As("get → %q", read.Body))
	}
}

// writeWhileOffline begins a write while the gateway is down. Meanwhile, the inspector commits a delete. When the
// gateway is back, the write must arrive with a position that is no older than that delete.
//
// The check inspects the request's header and not its outcome, because a cluster that remembers few writes may reject
// even a new position.
func (u gatewayUser) writeWhileOffline() {
	// A first write gives the client a position, which then grows old.
	changeNothing := func(*http.Response) {}
	stopGateway := u.startGateway(changeNothing)
	u.set("online", time.Second)
	stopGateway()
	u.Sleep(200 * time.Millisecond) // The client must see its connections close, even if its goroutines are delayed.

	// The second write waits for the gateway, while the delete advances the log.
	const timeout = outdatedPositionAge + 2*time.Second // The write outlasts the gateway's absence.
	written := make(chan history.Op)
	go func() { written <- u.set("offline", timeout) }()
	deleted := u.inspector.Send(http.MethodDelete, keyPath(gatewayKey), "")
	u.Sleep(outdatedPositionAge)

	// The gateway returns, and notes the position with which the write arrives.
	var sentPosition atomic.Uint64
	stopGateway = u.startGateway(func(resp *http.Response) {
		_, index, _ := strings.Cut(resp.Request.Header.Get("Dbdb-Position"), "-") // The header is CLUSTER-INDEX.
		if position, err := strconv.ParseUint(index, 10, 64); err == nil {
			sentPosition.Store(position)
		}
	})
	defer stopGateway()
	write := <-written

	deleteIndex, err := strconv.ParseUint(deleted.Header.Get("Dbdb-Index"), 10, 64)
	if err != nil || sentPosition.Load() == 0 {
		return // A fault has kept the delete or the write from getting a response.
	}
	u.Checked(history.Errors, 1)
	if sentPosition.Load() < deleteIndex {
		summary := "a write was first sent with an outdated position, which risks an unknown outcome"
		u.Violate(verdict.WrongResult, history.Errors, summary,
			deleted.As("delete → index %d", deleteIndex),
			write.As("set, at position %d", sentPosition.Load()))
	}
}

// startGateway starts the gateway in front of the inspector's node. The gateway calls intercept with each response of
// the node, and intercept may change that response.
func (u gatewayUser) startGateway(intercept func(*http.Response)) (stop func()) {
	return u.StartGateway(u.inspector.Node, intercept)
}

// set writes a value through the gateway. The result's Outcome is what the client's error claims about the write.
func (u gatewayUser) set(value string, timeout time.Duration) history.Op {
	// The timeout has the error of another call as its cause, as in an errgroup. The client must not return that error.
	ctx, cancel := context.WithTimeoutCause(u.Ctx, timeout, run.ErrSibling)
	defer cancel()
	op := u.Record("gateway user", func() error {
		_, err := u.client.Set(ctx, gatewayKey, value)
		return err
	})
	return op.As("set %s to %q", gatewayKey, value)
}
