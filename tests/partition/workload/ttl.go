package workload

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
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
func expiringKeys(r *run.Env) {
	testkit.Concurrently(3, func(k int) {
		c := r.NewHTTPClient(history.TTLs, fmt.Sprint("TTL client ", k+1), k%r.Size, time.Second)
		for n := 0; r.Running(); n++ {
			key := expiringKey{HTTPClient: c, name: fmt.Sprintf("ttl/%d.%d", k, n), extensions: rand.IntN(4)}
			if key.extend(key.set()) {
				key.awaitExpiry()
			}
			c.NextNode()
			r.AwaitSilenceEnd()
		}
	})
}

// expiringKey is what a client knows about one key.
type expiringKey struct {
	*run.HTTPClient
	name       string
	extended   history.Op    // the last acknowledged set or renewal
	extensions int           // how many more the client plans
	extendAt   time.Duration // the time of the next one
	uncertain  bool          // an extension has an unknown outcome, and may still arrive
	// stable is the first of an unbroken series of reads under one leader. Each leader restarts the TTL.
	stable run.Response
}

func (k *expiringKey) set() run.Response {
	resp := k.Send(http.MethodPost, "/apply", fmt.Sprintf(`{"op":"set","key":%q,"value":"v","ttl":%.0f}`, k.name, ttl.Seconds()))
	resp.Op = resp.As("set %s with a TTL of %v", k.name, ttl)
	return resp
}

func (k *expiringKey) renew(header http.Header) run.Response {
	resp := k.SendWith(header, http.MethodPost, "/v1/kv/"+k.name+"?renew=true", "")
	resp.Op = resp.As("renew %s", k.name)
	return resp
}

// extend records the response to a set or renewal, and plans the next extension. Half of the
// extensions race with the expiry.
func (k *expiringKey) extend(resp run.Response) (acknowledged bool) {
	k.stable = run.Response{}
	k.uncertain = k.uncertain || resp.Outcome == history.Unknown
	if resp.Outcome != history.Succeeded {
		return false
	}
	k.extended = resp.Op
	k.extendAt = resp.Return + rand.N(usualExpiry)
	if run.OneIn(2) {
		window := 10*time.Millisecond + 2*(resp.Return-resp.Call)
		k.extendAt = resp.Return + usualExpiry - window + rand.N(window)
	}
	return true
}

func (k *expiringKey) awaitExpiry() {
	const pollInterval = 150 * time.Millisecond
	for k.Ctx.Err() == nil {
		var resp run.Response
		if k.extensions > 0 && k.extendAt-k.Now() < pollInterval {
			k.Sleep(k.extendAt - k.Now())
			resp = k.extendAgain()
		} else {
			k.Sleep(pollInterval)
			resp = k.read()
		}
		if resp.Status == http.StatusNotFound {
			k.Checked(k.Guarantee, 1)
			if resp.Return < k.extended.Call+earliestExpiry {
				summary := fmt.Sprintf("a key expired before its TTL of %v had passed on a slow clock", ttl)
				k.Violate(verdict.WrongResult, k.Guarantee, summary, k.extended, resp.As("%s → not found", resp.Text))
			}
			return
		}
		if resp.Outcome != history.Succeeded {
			k.NextNode()
		}
	}
}

func (k *expiringKey) extendAgain() (resp run.Response) {
	k.extensions--
	if run.OneIn(3) {
		resp = k.set()
	} else {
		resp = k.renew(nil)
	}
	if resp.Status != http.StatusNotFound {
		k.extend(resp)
	}
	return resp
}

// read gets the key, and reports a violation if the key should have expired.
func (k *expiringKey) read() run.Response {
	if run.OneIn(3) { // a former holder's renewal must not extend the key's life
		k.renew(http.Header{"If-Match": {`"1"`}})
	}
	// In virtual time, the leader's timers are never late, so its deletion precedes any later write in the log.
	// But the leader limits the deletions in flight, and its full queues may reject one, so a burst allows a delay.
	isPunctual := k.IsVirtual() && !k.HadBurstSince(k.stable.Return)
	deletionIsCommitted := isPunctual && !k.uncertain && k.CommittedSince(k.stable.Return+latestExpiry)
	resp := k.Send(http.MethodGet, "/v1/kv/"+k.name, "")
	// With hung disks, a leader may serve reads although it cannot commit the deletion.
	canCommitSince := max(k.stable.Return, k.HealthySince())
	switch {
	case resp.Status != http.StatusOK || resp.Leadership() == "":
		k.stable = run.Response{}
	case resp.Leadership() != k.stable.Leadership():
		k.stable = resp
	case deletionIsCommitted || k.Overdue(canCommitSince, latestExpiry+k.World.ProgressBound()):
		summary := fmt.Sprintf("a key with a TTL of %v did not expire in time under one leader", ttl)
		k.Violate(verdict.NoProgress, k.Guarantee, summary, k.extended, resp.As("get %s → found", k.name))
	}
	return resp
}
