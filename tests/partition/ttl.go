package partition

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"
)

const (
	ttl = time.Second
	// earliestExpiry is the TTL on a client's clock that is slow by almost the 25% that dbdb tolerates.
	earliestExpiry = ttl * 120 / 100
	// usualExpiry is when the leader proposes the deletion.
	usualExpiry = ttl * 125 / 100
	// latestExpiry is the documented limit, excluding the time to commit the deletion.
	latestExpiry = ttl * 150 / 100
)

// expiringKeys sets keys with a TTL, extends their lives a few times, and reads them until they are gone.
func expiringKeys(r *run) {
	concurrently(3, func(k int) {
		c := r.newHTTPClient(ttls, fmt.Sprint("TTL client ", k+1), k%r.size, time.Second)
		for n := 0; r.running(); n++ {
			key := expiringKey{httpClient: c, name: fmt.Sprintf("ttl/%d.%d", k, n), extensions: rand.IntN(4)}
			if key.extend(key.set()) {
				key.awaitExpiry()
			}
			c.nextNode()
		}
	})
}

// expiringKey is what a client knows about one key.
type expiringKey struct {
	*httpClient
	name       string
	extended   op            // the last acknowledged set or renewal
	extensions int           // how many more the client plans
	extendAt   time.Duration // the time of the next one
	uncertain  bool          // an extension has an unknown outcome, and may still arrive
	// stable is the first of an unbroken series of reads under one leader. Each leader restarts the TTL.
	stable response
}

func (k *expiringKey) set() response {
	resp := k.send(http.MethodPost, "/apply", fmt.Sprintf(`{"op":"set","key":%q,"value":"v","ttl":%.0f}`, k.name, ttl.Seconds()))
	resp.op = resp.as("set %s with a TTL of %v", k.name, ttl)
	return resp
}

func (k *expiringKey) renew(header http.Header) response {
	resp := k.sendWith(header, http.MethodPost, "/v1/kv/"+k.name+"?renew=true", "")
	resp.op = resp.as("renew %s", k.name)
	return resp
}

// extend records the response to a set or renewal, and plans the next extension. Half of the
// extensions race with the expiry.
func (k *expiringKey) extend(resp response) (acknowledged bool) {
	k.stable = response{}
	k.uncertain = k.uncertain || resp.Outcome == unknown
	if resp.Outcome != succeeded {
		return false
	}
	k.extended = resp.op
	k.extendAt = resp.Return + rand.N(usualExpiry)
	if oneIn(2) {
		window := 10*time.Millisecond + 2*(resp.Return-resp.Call)
		k.extendAt = resp.Return + usualExpiry - window + rand.N(window)
	}
	return true
}

func (k *expiringKey) awaitExpiry() {
	const pollInterval = 150 * time.Millisecond
	for k.ctx.Err() == nil {
		var resp response
		if k.extensions > 0 && k.extendAt-k.now() < pollInterval {
			k.sleep(k.extendAt - k.now())
			resp = k.extendAgain()
		} else {
			k.sleep(pollInterval)
			resp = k.read()
		}
		if resp.status == http.StatusNotFound {
			k.checked(k.guarantee, 1)
			if resp.Return < k.extended.Call+earliestExpiry {
				k.violate(k.guarantee, fmt.Sprintf("a key expired before its TTL of %v had passed on a slow clock", ttl), k.extended, resp.as("%s → not found", resp.Text))
			}
			return
		}
		if resp.Outcome != succeeded {
			k.nextNode()
		}
	}
}

func (k *expiringKey) extendAgain() (resp response) {
	k.extensions--
	if oneIn(3) {
		resp = k.set()
	} else {
		resp = k.renew(nil)
	}
	if resp.status != http.StatusNotFound {
		k.extend(resp)
	}
	return resp
}

// read gets the key, and reports a violation if the key should have expired.
func (k *expiringKey) read() response {
	if oneIn(3) { // a former holder's renewal must not extend the key's life
		k.renew(http.Header{"If-Match": {`"1"`}})
	}
	// In virtual time, the leader's timers are never late, so its deletion precedes any later write in the log.
	deletionIsCommitted := k.virtual != nil && !k.uncertain && k.availability.committedSince(k.stable.Return+latestExpiry)
	resp := k.send(http.MethodGet, "/v1/kv/"+k.name, "")
	switch {
	case resp.status != http.StatusOK || resp.leadership() == "":
		k.stable = response{}
	case resp.leadership() != k.stable.leadership():
		k.stable = resp
	case deletionIsCommitted || k.overdue(k.stable.Return, latestExpiry+k.world.progressBound()):
		k.violate(k.guarantee, fmt.Sprintf("a key with a TTL of %v did not expire in time under one leader", ttl), k.extended, resp.as("get %s → found", k.name))
	}
	return resp
}
