package dbdbtest

import (
	"context"
	"encoding/json"
	"net"
	"strconv"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/kvstore/api"
	"dbdb/tests/testkit"
)

// Node is one dbdb server of a Cluster. It keeps its addresses and data across restarts.
type Node struct {
	Name string
	Addr string // host:port of the HTTP API
	URL  string // "http://" + Addr
	Dir  string // the data directory

	t        testing.TB
	network  network
	cfg      server.Config
	raftAddr string
	party    party
	observer httpclient.Client // for Status; no partition affects it
	stop     func()            // nil while the node is stopped
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// connect sets the node's addresses, and creates the client that Status uses.
func (n *Node) connect(host string) {
	n.Addr = address(host, n.cfg.HTTPPort)
	n.URL = "http://" + n.Addr
	n.raftAddr = address(host, n.cfg.RaftPort)
	n.observer = n.cfg.Client.WithDial(n.network.dial)
}

// Start starts or restarts the node, and returns once it responds, even without a quorum.
func (n *Node) Start() {
	n.t.Helper()
	n.Stop()
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})
	n.stop = func() {
		cancel(server.ErrAbort)
		n.Thaw()
		<-done
	}
	go func() {
		defer close(done)
		if err := server.Run(ctx, n.cfg); err != nil {
			n.t.Errorf("dbdbtest: %s failed: %v", n.Name, err)
			cancel(err)
		}
	}()
	testkit.Eventually(n.t, n.Name+" responds", func() bool { return ctx.Err() != nil || n.Status().Name != "" })
}

// Stop stops the node abruptly: it neither transfers leadership nor waits for requests.
func (n *Node) Stop() {
	if n.stop != nil {
		n.stop()
		n.stop = nil
	}
	n.Thaw()
}

// Status returns the node's GET /v1/status, or the zero value if it is stopped or frozen. Like those of
// that response, the result's fields keep working in later releases.
func (n *Node) Status() (st api.StatusReply) {
	if n.party.isFrozen() {
		return st
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // t.Context ends before cleanups run
	defer cancel()
	resp, _ := n.observer.Get(ctx, n.Addr, "/v1/status")
	_ = json.Unmarshal(resp.Body, &st)
	return st
}
