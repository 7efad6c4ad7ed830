package commands

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/cmd/dbdb/internal/server"

	"github.com/stretchr/testify/assert"
)

// This file tests the first seconds without a leader, in which a node cannot tell a failover from an outage.

// busyFollower returns node1 of three, which has room for 256 connections and follows node2. It has the key x.
func busyFollower(t *testing.T) endpoint {
	c := dbdbtest.NewVirtual(t, 3, func(cfg *server.Config) { cfg.OpenFiles = 3 * 256 })
	follower := firstNode(t, c)
	follower.ok("set", "x", "1")
	follower.ok("transfer", "node2")
	return follower
}

func TestFailoverFailsNoWriteOfManyPatientClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := busyFollower(t)
		patient := follower.cluster.HTTPClient()
		leader, voter := follower.cluster.Nodes[1], follower.cluster.Nodes[2]
		leader.Freeze()
		voter.Freeze() // Otherwise the election would end in the instant in which it begins.
		time.Sleep(500 * time.Millisecond)

		var clients sync.WaitGroup
		for range 190 {
			clients.Go(func() {
				resp, err := patient.Post("http://"+follower.addr+"/apply", "", strings.NewReader(`{"op":"del","key":"x"}`))
				if assert.NoError(t, err) {
					resp.Body.Close()
					assert.Equal(t, http.StatusOK, resp.StatusCode)
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		voter.Thaw()
		clients.Wait()
	})
}

func TestOperatorReachesASurvivorFromTheStartOfAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		survivor := busyFollower(t)
		survivor.cluster.Nodes[1].Freeze()
		survivor.cluster.Nodes[2].Freeze()

		survivor.retryImpatiently("PUT", "/v1/kv/x")

		for range 8 {
			time.Sleep(250 * time.Millisecond)
			begin := time.Now()
			assert.Equal(t, "ok\n", survivor.ask(httpclient.Client{}, "/healthz"))
			assert.Contains(t, survivor.ok("export", "--stale"), `"key":"x"`)
			assert.Less(t, time.Since(begin), 100*time.Millisecond)
		}
	})
}
