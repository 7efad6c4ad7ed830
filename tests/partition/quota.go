package partition

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

// fillStore has more writers than the quota has room for. Each stores a large value, checks the total, and deletes
// its value again. Two values fit, and leave room for the other workloads.
func fillStore(r *run) {
	if r.world.Quota == 0 {
		return
	}
	const fitting = 2
	value := strings.Repeat("x", int(r.world.Quota/(fitting+1))+1)
	concurrently(2*fitting, func(k int) {
		c := r.newHTTPClient(quota, fmt.Sprint("filler ", k+1), k%r.size, nodeTimeout)
		own := fmt.Sprintf("large/%d/", k)
		for n := 0; r.running(); n++ {
			r.think(40 * time.Millisecond)
			c.send(http.MethodPut, fmt.Sprint("/v1/kv/", own, n), value)
			list := c.send(http.MethodGet, "/v1/kv?prefix=large/&values=false", "")
			if list.Outcome != succeeded {
				c.nextNode()
				continue
			}
			stored := list.entries()
			c.checked(quota, 1)
			if len(stored) > fitting {
				c.violate(quota, fmt.Sprintf("the store exceeds its quota of %d bytes", r.world.Quota), list.as("list → %d values of %d bytes", len(stored), len(value)))
			}
			for _, e := range stored {
				if strings.HasPrefix(e.Key, own) {
					c.send(http.MethodDelete, "/v1/kv/"+e.Key, "")
				}
			}
		}
	})
}
