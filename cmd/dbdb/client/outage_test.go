package client

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/server"

	"github.com/stretchr/testify/assert"
)

// This file tests that an operator can reach a node without a quorum, although impatient clients keep retrying.

// fewConnections gives each node room for 128 connections.
func fewConnections(cfg *server.Config) { cfg.OpenFiles = 3 * 128 }

// retryImpatiently sends 200 requests per second until the test ends. Each client gives up after 100 ms.
func (e endpoint) retryImpatiently(method, path string) {
	const clients, patience = 20, 100 * time.Millisecond
	impatient := e.cluster.HTTPClient()
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for e.t.Context().Err() == nil {
				ctx, cancel := context.WithTimeout(e.t.Context(), patience)
				request, _ := http.NewRequestWithContext(ctx, method, "http://"+e.addr+path, nil)
				if resp, err := impatient.Do(request); err == nil {
					resp.Body.Close()
				}
				<-ctx.Done()
				cancel()
			}
		})
	}
	e.t.Cleanup(running.Wait)
}

// survivorOfThree stores the key x in a cluster of three, and then stops all nodes but one.
func survivorOfThree(t *testing.T, wasLeader bool) endpoint {
	c := dbdbtest.NewVirtual(t, 3, fewConnections)
	survivor := firstNode(t, c)
	survivor.ok("set", "x", "1")
	if !wasLeader {
		survivor.ok("transfer", "node2")
	}
	c.Nodes[2].Stop()
	c.Nodes[1].Stop()
	return survivor
}

func TestOperatorReachesASurvivorDespiteImpatientClients(t *testing.T) {
	tests := map[string]struct {
		method, path string
		wasLeader    bool
	}{
		"writes at the leader": {"PUT", "/v1/kv/x", true},
		"writes":               {"PUT", "/v1/kv/x", false},
		"reads":                {"GET", "/get?key=x", false},
		"scans":                {"GET", "/v1/kv", false},
		"renewals":             {"POST", "/v1/kv/x?renew=true", false},
		"polls of a queue":     {"POST", "/v1/queue?key=x&waiter=w", false},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				survivor := survivorOfThree(t, test.wasLeader)

				survivor.retryImpatiently(test.method, test.path)

				for range 6 {
					time.Sleep(time.Second)
					begin := time.Now()
					assert.Equal(t, "ok\n", survivor.ask(Access{}, "/healthz"))
					assert.Contains(t, survivor.ok("export", "--stale"), `"key":"x"`)
					assert.Less(t, time.Since(begin), 100*time.Millisecond)
				}
				_, status, _ := survivor.run("status")
				assert.Contains(t, status, "node1")
			})
		})
	}
}
