package partition

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// A leader that is cut off keeps leading for a second, and forwarded requests get no response from it.
func TestClientsOfOtherNodesNoticeNoPartitionOfTheLeader(t *testing.T) {
	onBackends(t, func(t *testing.T, r *run) {
		n := newNemesis(r)
		for range 4 {
			n.awaitRecovery()
			leader := n.leader()
			var stop atomic.Bool
			done := make(chan struct{})
			go func() {
				defer close(done)
				concurrently(2*r.size, func(k int) {
					if k%r.size != leader {
						swapUntil(t, r.newHTTPClient(linearizability, fmt.Sprint("client", k), k%r.size, nodeTimeout), &stop)
					}
				})
			}()
			r.sleep(200 * time.Millisecond)
			n.isolateNode(leader)
			r.sleep(1500 * time.Millisecond)
			stop.Store(true)
			<-done
			n.healLinks()
		}
		assert.Empty(t, r.finish().Violations)
	})
}

// swapUntil updates a key of its own with compare-and-swap. A write that was applied twice would get a 412.
func swapUntil(t *testing.T, c *httpClient, stop *atomic.Bool) {
	for ; !stop.Load(); c.think(10 * time.Millisecond) {
		read := c.send(http.MethodGet, "/get?key="+c.name, "")
		index, _ := strconv.Atoi(strings.Trim(read.header.Get("ETag"), `"`))
		write := c.send(http.MethodPost, "/apply", fmt.Sprintf(`{"op":"set","key":%q,"value":"","if":%d}`, c.name, index))
		for _, resp := range []response{read, write} {
			if !assert.Equal(t, http.StatusOK, resp.status, "%v: %s", resp.op, resp.body) {
				return
			}
		}
	}
}
