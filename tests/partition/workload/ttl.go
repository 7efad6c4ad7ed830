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
	// A client whose clock is up to 25% slow must still get its whole TTL, so dbdb keeps a key for longer than the TTL.
	// earliestExpiry is a little less than that time.
	earliestExpiry = shortTTL * 120 / 100
	// usualExpiry is when the leader proposes the deletion.
	usualExpiry = shortTTL * 125 / 100
	// latestExpiry is the documented limit, excluding the time to commit the deletion.
	latestExpiry = shortTTL * 150 / 100
)

// expireKeys runs several clients, each of which follows one key after another from its creation to its expiry.
func expireKeys(env *run.Env) {
	const clients, maxExtensions = 3, 3
	testkit.Concurrently(clients, func(number int) {
		c := env.NewHTTPClient(history.TTLs, fmt.Sprint("TTL client ", number+1), number%env.Size, time.Second)
		for round := 0; env.Running(); round++ {
			key := expiringKey{
				client:         c,
				name:           fmt.Sprintf("ttl/%d.%d", number, round),
				extensionsLeft: rand.IntN(maxExtensions + 1),
			}
			created := key.set()
			key.noteExtension(created)
			if created.Outcome == history.Succeeded {
				key.awaitExpiry()
			}
			c.NextNode()
			env.AwaitSilenceEnd() // Package nemesis sometimes stops all writes for a while.
		}
	})
}

// expiringKey is what a client knows about one key with the TTL shortTTL.
type expiringKey struct {
	client *run.HTTPClient // sends the requests, and has the run's clock and verdicts
	name   string

	lastExtension      history.Op // the last acknowledged set or renewal
	extensionsLeft     int
	nextExtensionAt    time.Duration
	mayStillBeExtended bool // An extension has an unknown outcome, so it may take effect at any time.

	// firstSighting is the first of an unbroken series of reads that found the key under one leader, with no extension
	// between them. That leader's timer for the key began before this read returned.
	firstSighting run.Response
}

// awaitExpiry makes the planned extensions, and polls the key until it is gone.
func (key *expiringKey) awaitExpiry() {
	const pollInterval = 150 * time.Millisecond
	for key.client.Ctx.Err() == nil {
		var resp run.Response
		isExtensionDue := key.extensionsLeft > 0 && key.nextExtensionAt-key.client.Now() < pollInterval
		if isExtensionDue {
			key.client.Sleep(key.nextExtensionAt - key.client.Now())
			resp = key.extend()
		} else {
			key.client.Sleep(pollInterval)
			resp = key.poll()
		}
		if resp.Status == http.StatusNotFound {
			key.checkNotEarly(resp)
			return
		}
		if resp.Outcome != history.Succeeded {
			key.client.NextNode()
		}
	}
}

// checkNotEarly checks the first response that says that the key is gone.
func (key *expiringKey) checkNotEarly(notFound run.Response) {
	key.client.Checked(key.client.Guarantee, 1)
	if notFound.Return < key.lastExtension.Call+earliestExpiry {
		summary := fmt.Sprintf("a key expired before its TTL of %v had passed on a slow clock", shortTTL)
		gone := notFound.As("%s → not found", notFound.Text)
		key.client.Violate(verdict.WrongResult, key.client.Guarantee, summary, key.lastExtension, gone)
	}
}

// poll reads the key, updates firstSighting, and reports a violation if the key should have expired. It sometimes first
// sends a renewal that must fail.
func (key *expiringKey) poll() run.Response {
	sendsFailingRenewal := run.OneIn(3)
	if sendsFailingRenewal {
		// This renewal expects a wrong index, like that of a lock's former holder. It must not extend the key's life.
		key.renew(failingCondition())
	}
	mustBeGone := key.deletionMustBeCommitted() // This must be known before the read begins.
	resp := key.client.Send(http.MethodGet, "/v1/kv/"+key.name, "")
	// With hung disks, a leader may serve reads although it cannot commit the deletion.
	canCommitSince := max(key.firstSighting.Return, key.client.HealthySince())
	expiryBound := latestExpiry + key.client.World.ProgressBound()
	switch {
	case resp.Status != http.StatusOK || resp.Leadership() == "": // The series of reads is broken.
		key.firstSighting = run.Response{}
	case resp.Leadership() != key.firstSighting.Leadership(): // A new series begins.
		key.firstSighting = resp
	case mustBeGone || key.client.Overdue(canCommitSince, expiryBound):
		summary := fmt.Sprintf("a key with a TTL of %v did not expire in time under one leader", shortTTL)
		found := resp.As("get %s → found", key.name)
		key.client.Violate(verdict.NoProgress, key.client.Guarantee, summary, key.lastExtension, found)
	}
	return resp
}

// deletionMustBeCommitted reports whether the leader of firstSighting must have deleted the key, if it still leads.
//
// In virtual time, the leader has proposed the deletion by latestExpiry, unless interrupts made it miss a sixth of its
// ticks, which is very rare. If a write that began after that time is committed, then so is the deletion. A burst of
// requests excuses a delay, because the leader limits the deletions in flight, and its full queues may reject a
// deletion. An extension with an unknown outcome also excuses a delay, because it may have restarted the TTL.
func (key *expiringKey) deletionMustBeCommitted() bool {
	seenAt := key.firstSighting.Return
	leaderIsPunctual := key.client.IsVirtual() && !key.client.HadBurstSince(seenAt)
	return leaderIsPunctual && !key.mayStillBeExtended && key.client.CommittedSince(seenAt+latestExpiry)
}

// extend restarts the key's TTL, with a set or a renewal.
func (key *expiringKey) extend() (resp run.Response) {
	key.extensionsLeft--
	usesSet := run.OneIn(3)
	if usesSet {
		resp = key.set()
	} else {
		resp = key.renew(nil) // This renewal has no condition.
	}
	if resp.Status != http.StatusNotFound {
		key.noteExtension(resp)
	}
	return resp
}

// noteExtension records the response to a set or a renewal. After a success, it plans the next extension.
func (key *expiringKey) noteExtension(resp run.Response) {
	key.firstSighting = run.Response{}
	if resp.Outcome == history.Unknown {
		key.mayStillBeExtended = true
	}
	if resp.Outcome != history.Succeeded {
		return
	}
	key.lastExtension = resp.Op
	key.nextExtensionAt = resp.Return + rand.N(usualExpiry)
	if run.OneIn(2) {
		// Half of the extensions race with the expiry: they are sent up to about two round trips before it.
		roundTrip := resp.Return - resp.Call
		maxLead := 10*time.Millisecond + 2*roundTrip
		key.nextExtensionAt = resp.Return + usualExpiry - maxLead + rand.N(maxLead)
	}
}

func (key *expiringKey) set() run.Response {
	body := fmt.Sprintf(`{"op":"set","key":%q,"value":"v","ttl":%.0f}`, key.name, shortTTL.Seconds())
	resp := key.client.Send(http.MethodPost, "/apply", body)
	resp.Op = resp.As("set %s with a TTL of %v", key.name, shortTTL)
	return resp
}

func (key *expiringKey) renew(header http.Header) run.Response {
	resp := key.client.SendWith(header, http.MethodPost, "/v1/kv/"+key.name+"?renew=true", "")
	resp.Op = resp.As("renew %s", key.name)
	return resp
}
