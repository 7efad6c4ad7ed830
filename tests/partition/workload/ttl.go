package workload

// This file checks TTLs: a key never expires early, and it does expire.
//
// A client sets a key with a TTL, extends the key's life up to three times, and reads the key until it is gone. An
// extension is a renewal or another set. The key must outlive the last extension by earliestExpiry. A new leader
// restarts all TTLs, so the key is overdue only once a single leader has kept it for longer than latestExpiry.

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
	shortTTL = time.Second
	// earliestExpiry is the TTL on a client's clock that is slow by almost the 25% that dbdb tolerates.
	earliestExpiry = shortTTL * 120 / 100
	// usualExpiry is when the leader proposes the deletion.
	usualExpiry = shortTTL * 125 / 100
	// latestExpiry is the documented limit, excluding the time to commit the deletion.
	latestExpiry = shortTTL * 150 / 100
)

// expireKeys runs several clients, each of which follows one key after another from its creation to its expiry.
func expireKeys(r *run.Env) {
	const clients, maxExtensions = 3, 3
	testkit.Concurrently(clients, func(number int) {
		c := r.NewHTTPClient(history.TTLs, fmt.Sprint("TTL client ", number+1), number%r.Size, time.Second)
		for round := 0; r.Running(); round++ {
			key := expiringKey{
				HTTPClient:     c,
				name:           fmt.Sprintf("ttl/%d.%d", number, round),
				extensionsLeft: rand.IntN(maxExtensions + 1),
			}
			created := key.set()
			key.noteExtension(created)
			if created.Outcome == history.Succeeded {
				key.awaitExpiry()
			}
			c.NextNode()
			r.AwaitSilenceEnd() // Package nemesis sometimes stops all writes for a while.
		}
	})
}

// expiringKey is what a client knows about one key with the TTL shortTTL.
type expiringKey struct {
	*run.HTTPClient
	name string

	lastExtension      history.Op // the last acknowledged set or renewal
	extensionsLeft     int
	nextExtensionAt    time.Duration
	mayStillBeExtended bool // An extension has an unknown outcome, so it may take effect at any time.

	// firstSighting is the first of an unbroken series of reads that found the key under one leader, with no extension
	// between them. That leader's timer for the key began before this read returned.
	firstSighting run.Response
}

// awaitExpiry makes the planned extensions, and polls the key until it is gone.
func (k *expiringKey) awaitExpiry() {
	const pollInterval = 150 * time.Millisecond
	for k.Ctx.Err() == nil {
		var resp run.Response
		isExtensionDue := k.extensionsLeft > 0 && k.nextExtensionAt-k.Now() < pollInterval
		if isExtensionDue {
			k.Sleep(k.nextExtensionAt - k.Now())
			resp = k.extend()
		} else {
			k.Sleep(pollInterval)
			resp = k.poll()
		}
		if resp.Status == http.StatusNotFound {
			k.checkNotEarly(resp)
			return
		}
		if resp.Outcome != history.Succeeded {
			k.NextNode()
		}
	}
}

// checkNotEarly checks the first response that says that the key is gone.
func (k *expiringKey) checkNotEarly(notFound run.Response) {
	k.Checked(k.Guarantee, 1)
	if notFound.Return < k.lastExtension.Call+earliestExpiry {
		summary := fmt.Sprintf("a key expired before its TTL of %v had passed on a slow clock", shortTTL)
		gone := notFound.As("%s → not found", notFound.Text)
		k.Violate(verdict.WrongResult, k.Guarantee, summary, k.lastExtension, gone)
	}
}

// poll reads the key, and reports a violation if the key should have expired.
func (k *expiringKey) poll() run.Response {
	if run.OneIn(3) {
		// This renewal expects a wrong index, like that of a lock's former holder. It must not extend the key's life.
		k.renew(http.Header{"If-Match": {etag(1)}})
	}
	mustBeGone := k.deletionMustBeCommitted() // This must be known before the read begins.
	resp := k.Send(http.MethodGet, "/v1/kv/"+k.name, "")
	// With hung disks, a leader may serve reads although it cannot commit the deletion.
	canCommitSince := max(k.firstSighting.Return, k.HealthySince())
	switch {
	case resp.Status != http.StatusOK || resp.Leadership() == "":
		k.firstSighting = run.Response{}
	case resp.Leadership() != k.firstSighting.Leadership():
		k.firstSighting = resp
	case mustBeGone || k.Overdue(canCommitSince, latestExpiry+k.World.ProgressBound()):
		summary := fmt.Sprintf("a key with a TTL of %v did not expire in time under one leader", shortTTL)
		k.Violate(verdict.NoProgress, k.Guarantee, summary, k.lastExtension, resp.As("get %s → found", k.name))
	}
	return resp
}

// deletionMustBeCommitted reports whether the leader of firstSighting must have deleted the key, if it still leads.
//
// In virtual time, timers are never late, so the leader has proposed the deletion by latestExpiry. If a write that began
// after that time is committed, then so is the deletion. A burst of requests excuses a delay, because the leader limits
// the deletions in flight, and its full queues may reject a deletion.
func (k *expiringKey) deletionMustBeCommitted() bool {
	seenAt := k.firstSighting.Return
	leaderIsPunctual := k.IsVirtual() && !k.HadBurstSince(seenAt)
	return leaderIsPunctual && !k.mayStillBeExtended && k.CommittedSince(seenAt+latestExpiry)
}

// extend restarts the key's TTL, with a set or a renewal.
func (k *expiringKey) extend() (resp run.Response) {
	k.extensionsLeft--
	if run.OneIn(3) {
		resp = k.set()
	} else {
		resp = k.renew(nil)
	}
	if resp.Status != http.StatusNotFound {
		k.noteExtension(resp)
	}
	return resp
}

// noteExtension records the response to a set or a renewal. After a success, it plans the next extension.
func (k *expiringKey) noteExtension(resp run.Response) {
	k.firstSighting = run.Response{}
	if resp.Outcome == history.Unknown {
		k.mayStillBeExtended = true
	}
	if resp.Outcome != history.Succeeded {
		return
	}
	k.lastExtension = resp.Op
	k.nextExtensionAt = resp.Return + rand.N(usualExpiry)
	if run.OneIn(2) {
		// Half of the extensions race with the expiry: they are sent within about two round trips of it.
		window := 10*time.Millisecond + 2*(resp.Return-resp.Call)
		k.nextExtensionAt = resp.Return + usualExpiry - window + rand.N(window)
	}
}

func (k *expiringKey) set() run.Response {
	body := fmt.Sprintf(`{"op":"set","key":%q,"value":"v","ttl":%.0f}`, k.name, shortTTL.Seconds())
	resp := k.Send(http.MethodPost, "/apply", body)
	resp.Op = resp.As("set %s with a TTL of %v", k.name, shortTTL)
	return resp
}

func (k *expiringKey) renew(header http.Header) run.Response {
	resp := k.SendWith(header, http.MethodPost, "/v1/kv/"+k.name+"?renew=true", "")
	resp.Op = resp.As("renew %s", k.name)
	return resp
}
