package partition

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"
)

const (
	ttl = time.Second
	// expiryBound is 1.5 times the TTL, plus the time that the deletion may take to commit.
	expiryBound = ttl*3/2 + progressBound
)

// expiringKeys sets keys with a TTL, renews them for a while, and then reads them until they are gone.
func expiringKeys(r *run) {
	concurrently(3, func(k int) {
		c := r.newHTTPClient(ttls, fmt.Sprint("TTL client ", k+1), k%r.size, time.Second)
		for n := 0; r.running(); n++ {
			key := fmt.Sprintf("ttl/%d.%d", k, n)
			if set := c.send(http.MethodPost, "/apply", fmt.Sprintf(`{"op":"set","key":%q,"value":"v","ttl":%.0f}`, key, ttl.Seconds())); set.Outcome == succeeded {
				awaitExpiry(c, key, set.as("set %s with a TTL of %v", key, ttl))
			}
			c.nextNode()
		}
	})
}

func awaitExpiry(c *httpClient, key string, extended op) {
	renewUntil := c.now() + rand.N(2*ttl)
	var stable response // the first of an unbroken series of reads in one term, since each leader restarts the TTL
	for ; c.ctx.Err() == nil; c.sleep(100 * time.Millisecond) {
		method, path, renewing := http.MethodGet, "/v1/kv/"+key, c.now() < renewUntil
		if renewing {
			method, path = http.MethodPost, path+"?renew=true"
		}
		switch resp := c.send(method, path, ""); {
		case resp.Outcome != succeeded:
			stable = response{}
			c.nextNode()
		case resp.status == http.StatusNotFound:
			if c.checked(ttls, 1); resp.Return < extended.Call+ttl {
				c.violate(ttls, fmt.Sprintf("a key expired before its TTL of %v", ttl), extended, resp.as("%s → not found", resp.Text))
			}
			return
		case renewing:
			extended = resp.as("renew %s", key)
		case resp.header.Get("Dbdb-Term") != stable.header.Get("Dbdb-Term"):
			stable = resp
		case c.overdue(stable.Return, expiryBound):
			c.violate(ttls, fmt.Sprintf("a key with a TTL of %v did not expire within %v under one leader", ttl, expiryBound), extended, resp.as("get %s → found", key))
		}
	}
}
